// SPDX-License-Identifier: BSD-3-Clause
// Reads ReadPattern::expression, which read_pattern() has written. So the syntax needs no checks.
#include "routing/pattern/name_automaton.h"

#include <algorithm>
#include <charconv>

namespace posthaste::routing {

namespace {

struct RepeatCount {
    unsigned least = 1;
    unsigned most = 1;  // 0: no limit
};

bool skip_text(std::string_view& rest, std::string_view text) {
    const bool is_there = rest.starts_with(text);
    rest.remove_prefix(is_there ? text.size() : 0);
    return is_there;
}

char take_literal(std::string_view& rest) {
    skip_text(rest, "\\");
    const char byte = rest.front();
    rest.remove_prefix(1);
    return byte;
}

NameBytes take_byte_set(std::string_view& rest) {
    if (!skip_text(rest, "[")) {
        return NameBytes::of(take_literal(rest));
    }
    NameBytes bytes;
    while (!skip_text(rest, "]")) {
        const char first = take_literal(rest);
        const char last = skip_text(rest, "-") ? take_literal(rest) : first;
        bytes = bytes.with(NameBytes::between(first, last));
    }
    return bytes;
}

// 0: there are no digits.
unsigned take_count(std::string_view& rest) {
    unsigned count = 0;
    const char* const end = std::from_chars(rest.data(), rest.data() + rest.size(), count).ptr;
    rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
    return count;
}

RepeatCount take_repeat_count(std::string_view& rest) {
    if (skip_text(rest, "*")) {
        return {0, 0};
    }
    if (skip_text(rest, "+")) {
        return {1, 0};
    }
    if (!skip_text(rest, "{")) {
        return {skip_text(rest, "?") ? 0U : 1U, 1};
    }
    const unsigned least = take_count(rest);
    const unsigned most = skip_text(rest, ",") ? take_count(rest) : least;
    skip_text(rest, "}");
    return {least, most};
}

}  // namespace

NameAutomaton::NameAutomaton(const ReadPattern& pattern) {
    std::string_view rest = pattern.expression;
    const Part whole = read_choice(rest);
    follow_[0] = whole.first;
    last_ = whole.last;
    static_cast<void>(state_at(Positions()));
    static_cast<void>(state_at(Positions(1)));
}

NameAutomaton::Part NameAutomaton::read_choice(std::string_view& rest) {
    Part choice{.may_be_empty = false};
    do {
        Part sequence;
        while (!rest.empty() && rest.front() != '|' && rest.front() != ')') {
            extend(sequence, read_repeated(rest));
        }
        choice.first |= sequence.first;
        choice.last |= sequence.last;
        choice.may_be_empty = choice.may_be_empty || sequence.may_be_empty;
    } while (skip_text(rest, "|"));
    return choice;
}

// Each copy is read anew, and so gets positions of its own.
NameAutomaton::Part NameAutomaton::read_repeated(std::string_view& rest) {
    const std::string_view begin = rest;
    Part copy = read_single(rest);
    const RepeatCount count = take_repeat_count(rest);
    const unsigned copies = std::max({count.least, count.most, 1U});
    Part whole;
    for (unsigned i = 0; i < copies; ++i) {
        if (i > 0) {
            std::string_view again = begin;
            copy = read_single(again);
        }
        if (count.most == 0 && i + 1 == copies) {
            link(copy.last, copy.first);
        }
        copy.may_be_empty = copy.may_be_empty || i >= count.least;
        extend(whole, copy);
    }
    return whole;
}

NameAutomaton::Part NameAutomaton::read_single(std::string_view& rest) {
    if (skip_text(rest, "(?:")) {
        const Part group = read_choice(rest);
        skip_text(rest, ")");
        return group;
    }
    const NameBytes bytes = take_byte_set(rest);
    Positions here;
    here.set(follow_.size());
    for (std::size_t byte = 0; byte < kNameAlphabet.size(); ++byte) {
        takes_[byte].set(follow_.size(), bytes.contains(kNameAlphabet[byte]));
    }
    follow_.emplace_back();
    return {here, here, false};
}

void NameAutomaton::link(const Positions& from, const Positions& to) {
    for (std::size_t position = 0; position < follow_.size(); ++position) {
        if (from[position]) {
            follow_[position] |= to;
        }
    }
}

void NameAutomaton::extend(Part& whole, const Part& part) {
    link(whole.last, part.first);
    if (whole.may_be_empty) {
        whole.first |= part.first;
    }
    whole.last = part.may_be_empty ? whole.last | part.last : part.last;
    whole.may_be_empty = whole.may_be_empty && part.may_be_empty;
}

NameAutomaton::State NameAutomaton::state_at(const Positions& at) {
    const auto [known, is_new] = numbers_.try_emplace(at, static_cast<State>(states_.size()));
    if (is_new) {
        states_.push_back({at});
    }
    return known->second;
}

NameAutomaton::State NameAutomaton::next(State from, char byte) {
    const std::size_t index = kNameAlphabet.find(byte);
    if (index == std::string_view::npos) {
        return kDead;
    }
    if (states_[from].next[index] == 0) {
        Positions reached;
        for (std::size_t position = 0; position < follow_.size(); ++position) {
            if (states_[from].at[position]) {
                reached |= follow_[position];
            }
        }
        const State to = state_at(reached & takes_[index]);
        states_[from].next[index] = to + 1;
    }
    return states_[from].next[index] - 1;
}

}  // namespace posthaste::routing
