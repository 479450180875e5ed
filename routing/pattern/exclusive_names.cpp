// SPDX-License-Identifier: BSD-3-Clause
#include "routing/pattern/exclusive_names.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "routing/pattern/name_automaton.h"

namespace posthaste::routing {

namespace {

bool item_covers(const ExclusiveName& item, std::string_view name) {
    return item.is_beginning ? name.starts_with(item.text) : name == item.text;
}

}  // namespace

ExclusiveNames::ExclusiveNames(std::vector<ExclusiveName> items) {
    std::ranges::sort(items, {}, [](const ExclusiveName& item) {
        return std::pair(std::string_view(item.text), !item.is_beginning);
    });
    for (ExclusiveName& item : items) {
        if (items_.empty() || !item_covers(items_.back(), item.text)) {
            items_.push_back(std::move(item));
        }
    }
}

const ExclusiveName* ExclusiveNames::covering(std::string_view name) const {
    const auto above = std::ranges::upper_bound(
        items_, name, {}, [](const ExclusiveName& item) { return std::string_view(item.text); });
    return above != items_.begin() && item_covers(*std::prev(above), name) ? &*std::prev(above)
                                                                           : nullptr;
}

ExclusiveNames::Overlaps ExclusiveNames::overlaps_of(OfferKind kind,
                                                     std::string_view pattern) const {
    Overlaps found;
    const auto read =
        read_pattern(kind == OfferKind::glob ? PatternKind::glob : PatternKind::regex, pattern);
    if (!read) {
        return found;
    }
    NameAutomaton automaton(*read);
    for (std::size_t i = 0; i < items_.size() && found.size() < 2; ++i) {
        const ExclusiveName& item = items_[i];
        if (!found.empty() && items_[found.front()].number == item.number) {
            continue;
        }
        NameAutomaton::State state = NameAutomaton::kStart;
        for (std::size_t at = 0; at < item.text.size() && state != NameAutomaton::kDead; ++at) {
            state = automaton.next(state, item.text[at]);
        }
        if (item.is_beginning ? state != NameAutomaton::kDead : automaton.accepts(state)) {
            found.push_back(i);
        }
    }
    return found;
}

const ExclusiveName* ExclusiveNames::against(OfferKind kind,
                                             std::string_view text,
                                             std::uint64_t tenant) const {
    if (kind == OfferKind::name || empty()) {
        const ExclusiveName* const item = covering(text);
        return item != nullptr && item->number != tenant ? item : nullptr;
    }
    if (patterns_.size() >= kPatternsKept) {
        patterns_.clear();
    }
    const auto [known, is_new] = patterns_.try_emplace(std::string(name_of(kind)).append(text));
    if (is_new) {
        known->second = overlaps_of(kind, text);
    }
    for (const std::size_t index : known->second) {
        if (items_[index].number != tenant) {
            return &items_[index];
        }
    }
    return nullptr;
}

}  // namespace posthaste::routing
