// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/offer_acks.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

bool OfferAcks::should_hold(const routing::AgentId& agent, std::uint64_t now_ms) const {
    return held_.size() < kHeldMax && !are_applied(agent, now_ms);
}

// A retransmitted request keeps the deadline of the first one.
void OfferAcks::hold(Held ack) {
    const auto earlier = std::ranges::find_if(
        held_, [&](const Entry& entry) { return entry.ack.agent == ack.agent; });
    const std::uint64_t deadline_ms =
        earlier == held_.end() ? ack.answer.held_at_ms + kWaitMaxMs : earlier->deadline_ms;
    held_.push_back({std::move(ack), deadline_ms});
}

std::vector<OfferAcks::Held> OfferAcks::take_ready(std::size_t count_max, std::uint64_t now_ms) {
    std::vector<Held> ready;
    std::erase_if(held_, [&](Entry& entry) {
        const bool is_ready =
            ready.size() < count_max && (now_ms >= entry.deadline_ms ||
                                         are_applied(entry.ack.agent, entry.ack.answer.held_at_ms));
        if (is_ready) {
            ready.push_back(std::move(entry.ack));
        }
        return is_ready;
    });
    return ready;
}

// Basic clients get their ACKs at once and in the order of their requests.
bool OfferAcks::are_applied(const routing::AgentId& agent, std::uint64_t offered_ms) const {
    const routing::AgentRecord* const record = rib_.find_agent(agent);
    return record == nullptr || !record->registration.is_extended ||
           std::ranges::all_of(record->offers, [&](const routing::HeldOffer& offer) {
               return is_applied(offer.number, offered_ms);
           });
}

bool OfferAcks::is_applied(std::uint32_t offer, std::uint64_t offered_ms) const {
    // Pub/sub does not reach all of a larger set anyway, and such a set is published less often.
    const routing::ProviderSet* const set = index_.providers_of(offer);
    if (set != nullptr && set->local().size() >= dataplane::ForwardingState::kFanOutMax) {
        return true;
    }
    if (!index_.has_published(offer, offered_ms)) {
        return false;
    }
    const routing::PatternDirectory& directory = patterns_.directory();
    return !directory.table().contains(offer) ||
           (directory.table().state(offer) != routing::PatternState::waiting &&
            !directory.names().is_behind() && !index_.is_matching_again() &&
            publisher_.state().patterns);
}

}  // namespace posthaste::controlplane
