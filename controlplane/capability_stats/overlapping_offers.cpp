// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/capability_stats/overlapping_offers.h"

#include <algorithm>

namespace posthaste::controlplane {

namespace {

using routing::NameAutomaton;
using routing::OfferKind;

constexpr std::size_t kWorkPerAutomaton = 256;

// Empty for a regular expression.
std::string example_of(const OfferKey& offer) {
    std::string name;
    for (std::size_t at = 0; offer.kind != OfferKind::regex && at < offer.text.size(); ++at) {
        if (offer.text[at] == '[') {
            name += offer.text[at + 1];
            at = std::min(offer.text.find(']', at), offer.text.size());
        } else {
            name += offer.text[at] == '*' || offer.text[at] == '?' ? 'x' : offer.text[at];
        }
    }
    return name;
}

std::optional<NameAutomaton> automaton_of(const OfferKey& pattern) {
    using routing::PatternKind;
    const auto read = routing::read_pattern(
        pattern.kind == OfferKind::glob ? PatternKind::glob : PatternKind::regex, pattern.text);
    return read ? std::optional<NameAutomaton>(*read) : std::nullopt;
}

bool accepts_name(std::optional<NameAutomaton>& automaton, std::string_view name) {
    if (!automaton || name.empty()) {
        return false;
    }
    NameAutomaton::State state = NameAutomaton::kStart;
    for (std::size_t at = 0; at < name.size() && state != NameAutomaton::kDead; ++at) {
        state = automaton->next(state, name[at]);
    }
    return automaton->accepts(state);
}

}  // namespace

OverlappingOffers::OverlappingOffers(const std::vector<OfferKey>& listed) {
    for (const OfferKey& offer : listed) {
        listed_.push_back({offer, example_of(offer)});
    }
}

std::size_t OverlappingOffers::add(const OfferKey& offer, std::size_t providers) {
    std::size_t work = listed_.size();
    std::optional<NameAutomaton> offered;
    if (offer.kind != OfferKind::name) {
        offered = automaton_of(offer);
        work += kWorkPerAutomaton;
    }
    const std::string example = example_of(offer);
    for (Listed& listed : listed_) {
        if (listed.offer.kind != OfferKind::name && !listed.automaton) {
            listed.automaton = automaton_of(listed.offer);
            work += kWorkPerAutomaton;
        }
        if (accepts_name(listed.automaton, example) || accepts_name(offered, listed.example)) {
            providers_[listed.offer] = std::max(providers_[listed.offer], providers);
        }
    }
    return work;
}

}  // namespace posthaste::controlplane
