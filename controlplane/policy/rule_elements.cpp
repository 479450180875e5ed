// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_elements.h"

#include <algorithm>

#include "routing/base/characters.h"

namespace posthaste::controlplane {

namespace {

class RuleSplitter {
  public:
    explicit RuleSplitter(const routing::Expression& expression)
        : rest_(expression.text), modes_{{.is_caseless = expression.flags.caseless}} {}

    std::vector<RuleElement> run() {
        while (!rest_.empty()) {
            step();
        }
        return std::move(elements_);
    }

  private:
    struct Mode {
        bool is_caseless = false;
        bool is_extended = false;
    };

    // An invalid byte counts as U+FFFD.
    [[nodiscard]] routing::Character character_at(std::size_t at) const {
        const routing::Character character = routing::first_character(
            {reinterpret_cast<const std::uint8_t*>(rest_.data()) + at, rest_.size() - at});
        return character.bytes == 0 ? routing::Character{1, 0xfffd} : character;
    }

    // The number of bytes up to and including the first `last`, or all if there is none.
    [[nodiscard]] std::size_t bytes_through(char last) const {
        return std::min(rest_.find(last), rest_.size() - 1) + 1;
    }

    void take(RuleElementKind kind, routing::Character character) {
        const std::string_view text = rest_.substr(0, character.bytes);
        const Mode mode = modes_.back();
        elements_.push_back(
            {kind, text, character.point, is_in_class_, mode.is_caseless, mode.is_extended});
        rest_.remove_prefix(text.size());
    }

    void take_bare() { take(RuleElementKind::bare, character_at(0)); }

    void step() {
        if (rest_.starts_with("\\E") || (!is_quoted_ && rest_.starts_with("\\Q"))) {
            is_quoted_ = rest_[1] == 'Q';
            rest_.remove_prefix(2);
        } else if (is_quoted_) {
            take(RuleElementKind::quoted, character_at(0));
        } else if (rest_.front() == '\\' && rest_.size() > 1) {
            take_escape();
        } else if (is_in_class_) {
            take_member();
        } else if (rest_.front() == '[') {
            open_class();
        } else if (rest_.front() == '(') {
            open_group();
        } else {
            if (rest_.front() == ')' && modes_.size() > 1) {
                modes_.pop_back();
            }
            take_bare();
        }
    }

    void take_escape() {
        const auto [length, point] = character_at(1);
        std::size_t bytes = 1 + length;
        if (is_ascii_among(point, "xopP") && rest_.substr(2).starts_with('{')) {
            bytes = bytes_through('}');
        } else if (point == 'x') {
            bytes = std::min<std::size_t>(rest_.find_first_not_of(kRuleHexDigits, 2), 4);
        } else if (is_ascii_among(point, kRuleDigits)) {
            bytes = std::min<std::size_t>(rest_.find_first_not_of(kRuleDigits, 2), 4);
        } else if (is_ascii_among(point, "cpP")) {
            bytes = 3;
        }
        take(RuleElementKind::escaped, {bytes, point});
    }

    void open_class() {
        take_bare();
        is_in_class_ = true;
        for (const char member : {'^', ']'}) {
            if (rest_.starts_with(member)) {
                take_bare();
            }
        }
    }

    void take_member() {
        if (rest_.starts_with("[:")) {
            const std::size_t end = rest_.find_first_not_of("^abcdefghijklmnopqrstuvwxyz", 2);
            if (end != std::string_view::npos && rest_.substr(end).starts_with(":]")) {
                take(RuleElementKind::escaped, {end + 2, ':'});  // [:digit:] acts like \d
                return;
            }
        }
        is_in_class_ = rest_.front() != ']';
        take_bare();
    }

    void open_group() {
        if (rest_.starts_with("(?#")) {
            rest_.remove_prefix(bytes_through(')'));
            return;
        }
        const std::size_t end = rest_.starts_with("(?") ? rest_.find_first_not_of("imsx-", 2) : 0;
        const char after = end < rest_.size() ? rest_[end] : '(';
        if (after != ')') {
            modes_.push_back(modes_.back());
            if (after != ':') {
                take_bare();
                return;
            }
            take(RuleElementKind::bare, {end + 1, '('});
            set_mode(elements_.back().text);
            return;
        }
        set_mode(rest_.substr(0, end));
        rest_.remove_prefix(end + 1);
    }

    void set_mode(std::string_view letters) {
        Mode& mode = modes_.back();
        bool is_on = true;
        for (const char letter : letters) {
            is_on = is_on && letter != '-';
            mode.is_caseless = letter == 'i' ? is_on : mode.is_caseless;
            mode.is_extended = letter == 'x' ? is_on : mode.is_extended;
        }
    }

    std::string_view rest_;
    std::vector<Mode> modes_;  // of the expression and of each open group
    bool is_in_class_ = false;
    bool is_quoted_ = false;
    std::vector<RuleElement> elements_;
};

}  // namespace

RuleElements::RuleElements(const routing::Expression& expression)
    : expression_(expression), elements_(RuleSplitter(expression).run()) {}

const RuleElement& RuleElements::operator[](std::size_t at) const {
    static constexpr RuleElement kNone{};
    return at < elements_.size() ? elements_[at] : kNone;
}

bool RuleElements::is(std::size_t at, std::string_view set) const {
    const RuleElement& element = (*this)[at];
    return element.kind == RuleElementKind::bare && !element.is_in_class &&
           is_ascii_among(element.point, set);
}

bool RuleElements::is_member(std::size_t at, std::string_view set) const {
    const RuleElement& element = (*this)[at];
    return element.kind == RuleElementKind::bare && element.is_in_class &&
           is_ascii_among(element.point, set);
}

bool RuleElements::is_escaped(std::size_t at, std::string_view set) const {
    const RuleElement& element = (*this)[at];
    return element.kind == RuleElementKind::escaped && !element.is_in_class &&
           is_ascii_among(element.point, set);
}

bool RuleElements::spells(std::size_t at, std::string_view word) const {
    return at < size() && std::ranges::all_of(word, [&](const char& letter) {
               return is(at++, {&letter, 1});
           });
}

std::size_t RuleElements::skip(std::size_t at, std::string_view set) const {
    while (is(at, set)) {
        ++at;
    }
    return at;
}

std::string_view RuleElements::text(std::size_t first, std::size_t end) const {
    end = std::min(end, size());
    return first < end
               ? std::string_view(elements_[first].text.begin(), elements_[end - 1].text.end())
               : std::string_view();
}

std::string RuleElements::between(std::size_t left, std::size_t right) const {
    return {elements_[left].text.end(), elements_[right].text.begin()};
}

std::string RuleElements::replaced(std::size_t first,
                                   std::size_t end,
                                   std::string_view replacement) const {
    const std::string_view part = text(first, end);
    std::string whole = expression_.text;
    whole.replace(
        static_cast<std::size_t>(part.data() - expression_.text.data()), part.size(), replacement);
    return whole;
}

}  // namespace posthaste::controlplane
