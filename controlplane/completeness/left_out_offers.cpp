// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/completeness/left_out_offers.h"

#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kLeftOutLogMs = 60'000;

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

void LeftOutOffers::put(const routing::AgentId& owner,
                        std::span<const routing::Offer> offers,
                        bool may_overflow) {
    remove(owner);
    if (may_overflow && tracked_ + offers.size() > kTrackedMax) {
        put({}, {{routing::Offer{.kind = routing::OfferKind::regex, .text = {}}}});
        return;
    }
    for (const routing::Offer& offer : offers) {
        const std::uint64_t key =
            keys_of_[owner].emplace_back(routing::MissingOffers::key_of(offer));
        ++tracked_;
        if (++owners_with_[key] == 1) {
            for_workers_->count(key, 1);
        }
    }
}

void LeftOutOffers::remove(const routing::AgentId& owner) {
    if (const auto removed = keys_of_.extract(owner)) {
        for (const std::uint64_t key : removed.mapped()) {
            --tracked_;
            if (--owners_with_[key] == 0) {
                owners_with_.erase(key);
                for_workers_->count(key, -1);
            }
        }
    }
}

bool LeftOutOffers::may_match(std::string_view name) const {
    return tracked_ > 0 &&
           routing::MissingOffers::any_key(routing::capability_id(name), name, [this](auto key) {
               return owners_with_.contains(key);
           });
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
