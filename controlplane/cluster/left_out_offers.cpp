// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/left_out_offers.h"

#include <xxhash.h>

#include <cstring>
#include <utility>

#include "controlplane/process/log.h"
#include "gossip/claims/set_text.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kLeftOutLogMs = 60'000;

routing::AgentId text_hash(std::string_view text, bool is_prefix) {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(text.data(), text.size(), is_prefix ? 1 : 0);
    routing::AgentId id;
    std::memcpy(id.bytes.data(), &hash, sizeof id.bytes);
    return id;
}

routing::AgentId offer_hash(const routing::Offer& offer) {
    const std::string_view text = offer.text;
    if (offer.kind == routing::OfferKind::name) {
        return text_hash(text, false);
    }
    const bool is_glob = offer.kind == routing::OfferKind::glob;
    return text_hash(text.substr(0, is_glob ? text.find_first_of("*?[") : 0), true);
}

// The config key behind a refusal of Rib::claimed_offers(); empty: it is no limit.
std::string_view key_of_limit(const routing::RibError& why) {
    if (why.code == routing::ErrorCode::too_large) {
        return "[agents] capabilities_max";
    }
    if (why.code != routing::ErrorCode::overloaded) {
        return {};
    }
    if (why.table == routing::Shared::patterns) {
        return "[capabilities] patterns_max";
    }
    return why.table == routing::Shared::names ? "[capabilities] names_max"
                                               : "[capabilities] providers_max";
}

}  // namespace

void LeftOutOffers::add(const routing::AgentId& agent) {
    remove(agent);
    std::vector<routing::AgentId> hashes;
    std::vector<routing::Offer> offers;
    for (const gossip::claims::Winner& claim : store_.claims_of(agent)) {
        if (claim.eligible && claim.router != store_.self() &&
            claim.set != gossip::claims::CapabilitySets::kNone) {
            gossip::claims::read_offers(store_.sets().text(claim.set), offers);
            for (const routing::Offer& offer : offers) {
                hashes.push_back(offer_hash(offer));
            }
        }
    }
    if (tracked_ + hashes.size() > kTrackedMax) {
        has_untracked_ = true;
    } else if (!hashes.empty()) {
        tracked_ += hashes.size();
        for (const routing::AgentId& hash : hashes) {
            ++agents_with_[hash];
        }
        offers_of_[agent] = std::move(hashes);
    }
}

void LeftOutOffers::remove(const routing::AgentId& agent) {
    has_untracked_ = has_untracked_ && (!offers_of_.empty() || has_marked_agents());
    const auto found = offers_of_.empty() ? offers_of_.end() : offers_of_.find(agent);
    if (found == offers_of_.end()) {
        return;
    }
    for (const routing::AgentId& hash : found->second) {
        if (const auto counted = agents_with_.find(hash); --counted->second == 0) {
            agents_with_.erase(counted);
        }
    }
    tracked_ -= found->second.size();
    offers_of_.erase(found);
}

bool LeftOutOffers::has_marked_agents() const noexcept {
    return store_.marked(gossip::claims::ClaimStore::Mark::no_route) > 0 ||
           store_.marked(gossip::claims::ClaimStore::Mark::no_capabilities) > 0;
}

bool LeftOutOffers::may_match(std::string_view name) const {
    if (offers_of_.empty()) {
        return has_untracked_ && has_marked_agents();
    }
    bool matches = has_untracked_ || agents_with_.contains(text_hash(name, false));
    for (std::size_t length = 0; length <= name.size() && !matches; ++length) {
        matches = agents_with_.contains(text_hash(name.substr(0, length), true));
    }
    return matches;
}

void LeftOutOffers::report(const routing::RibError& why,
                           const std::string& router,
                           std::uint64_t now_ms) {
    const std::string_view key = key_of_limit(why);
    limit_ = key.empty() ? limit_ : key;
    if (now_ms < next_log_ms_) {
        return;
    }
    next_log_ms_ = now_ms + kLeftOutLogMs;
    log_warning("agents of router " + router +
                " are reachable by their ids, but not by their capabilities: " +
                (key.empty()
                     ? why.detail
                     : "they exceed what " + std::string(key) + " allows them; raise that key"));
}

}  // namespace posthaste::controlplane
