// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/foreign_offers.h"

#include <algorithm>
#include <string>
#include <utility>

#include "controlplane/config/tenant_rules.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

// The work of a review in one call: 1 for an agent slot, and more for an offer.
constexpr std::size_t kOfferReviewWork = 65'536;
constexpr std::size_t kWorkPerReviewedOffer = 16;

std::uint64_t foreign_offer_key(std::uint32_t offer, std::uint32_t agent_slot) {
    return std::uint64_t{offer} << 32 | agent_slot;
}

}  // namespace

ForeignOffers::ForeignOffers(routing::Rib& rib,
                             const routing::Fib& fib,
                             routing::FibWriter& writer,
                             const Config& config)
    : rib_(rib), fib_(fib), writer_(writer) {
    configure(config);
}

void ForeignOffers::configure(const Config& config) {
    routing::ExclusiveNames enforced = exclusive_names_of(config.tenants, true);
    routing::ExclusiveNames counted = exclusive_names_of(config.tenants, false);
    if (enforced != enforced_ || counted != counted_) {
        enforced_ = std::move(enforced);
        counted_ = std::move(counted);
        next_slot_ = 0;
    }
}

std::optional<ForeignOffers::Record> ForeignOffers::judge(std::uint32_t offer,
                                                          const routing::Provider& provider) const {
    const routing::OfferNames::Name& name = rib_.names().at(offer);
    const std::uint64_t tenant = rib_.tenant_slots().hash_of(provider.tenant);
    for (const routing::ExclusiveNames* const names : {&enforced_, &counted_}) {
        if (const auto* const item = names->against(name.kind, name.text, tenant)) {
            return Record{provider, item->number, names == &enforced_};
        }
    }
    return std::nullopt;
}

// The offers of an agent that is concerned come again as changes.
void ForeignOffers::review_some() {
    std::uint32_t slot = next_slot_.value_or(0);
    for (std::size_t work = 0; work < kOfferReviewWork && slot < writer_.offer_slots(); ++slot) {
        const routing::OfferList& offers = writer_.offers_in(slot);
        work += 1 + offers.size() * kWorkPerReviewedOffer;
        const auto is_concerned = [&](const routing::HeldOffer& offer) {
            routing::Provider provider;
            provider.tenant = fib_.entry_of_slot(slot)->tenant;
            return records_.contains(foreign_offer_key(offer.number, slot)) ||
                   judge(offer.number, provider).has_value();
        };
        if (std::ranges::any_of(offers, is_concerned)) {
            writer_.announce_again(slot);
        }
    }
    next_slot_ = slot < writer_.offer_slots() ? std::optional(slot) : std::nullopt;
}

// A barred offer becomes the removal of a stopped provider, which no search lists.
void ForeignOffers::apply_rules(routing::OfferChange& change) {
    const std::uint64_t key = foreign_offer_key(change.number, change.provider.agent_slot);
    bool was_barred = false;
    if (const auto old = records_.find(key); old != records_.end()) {
        was_barred = old->second.is_barred;
        if (--by_owner_[old->second.owner] == 0) {
            by_owner_.erase(old->second.owner);
        }
        records_.erase(old);
    }
    const routing::OfferNames::Name& name = rib_.names().at(change.number);
    bool is_barred = was_barred && change.remove;
    if (const auto record = change.remove ? std::nullopt : judge(change.number, change.provider)) {
        records_.emplace(key, *record);
        ++by_owner_[record->owner];
        is_barred = record->is_barred;
        if (is_barred && !was_barred) {
            log_at(LogLevel::warning,
                   "foreign offer",
                   "agent " + change.provider.agent.to_text() + " gets no messages for " +
                       name.text +
                       ", which is exclusive to another tenant; see show foreign-offers");
        }
    }
    if (is_barred) {
        change.remove = true;
        change.provider.state = routing::AgentState::stopped;
    }
    const auto first = records_.lower_bound(foreign_offer_key(change.number, 0));
    const bool is_contested = first != records_.end() && offer_of(first->first) == change.number;
    rib_.names().set_contested(change.number, is_contested);
    if (is_contested && name.kind != routing::OfferKind::name) {
        watched_.insert(change.number);
    }
}

std::vector<routing::OfferChange> ForeignOffers::take_changes() {
    if (is_reviewing()) {
        review_some();
    }
    std::vector<routing::OfferChange> changes = writer_.take_offer_changes();
    if (!enforced_.empty() || !counted_.empty() || !records_.empty()) {
        for (routing::OfferChange& change : changes) {
            apply_rules(change);
        }
    }
    return changes;
}

std::vector<std::uint32_t> ForeignOffers::take_unserved(const routing::CapabilityIndex& index) {
    std::vector<std::uint32_t> unserved;
    std::erase_if(watched_, [&](std::uint32_t pattern) {
        if (!index.is_offered(pattern)) {
            unserved.push_back(pattern);
        }
        return !index.is_changing(pattern);
    });
    return unserved;
}

std::size_t ForeignOffers::count_of(std::uint64_t owner) const {
    const auto found = by_owner_.find(owner);
    return found == by_owner_.end() ? 0 : found->second;
}

}  // namespace posthaste::controlplane
