// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/gone_routers.h"

#include <algorithm>

#include "controlplane/memory/table_alarm.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kNearlyFullPercent = 90;
// The room that a dropped router frees shows once its routes are removed.
constexpr std::uint64_t kUnwrittenMax = 256;

// Whether `used` fails the health check, or is near the point at which agents are refused if they
// cannot use `reserved_percent` of the table.
bool is_filling(std::uint64_t used, std::uint64_t capacity, std::uint64_t reserved_percent) {
    const std::uint64_t usable = capacity * (100 - std::min<std::uint64_t>(reserved_percent, 100));
    return used * 100 * 100 >= usable * kNearlyFullPercent ||
           used * 100 >= capacity * TableAlarm::kFillingPercent;
}

}  // namespace

void GoneRouters::follow(const RouterMember& router, std::uint64_t now_ms) {
    if (router.membership == gossip::claims::Membership::out &&
        parts_.plane.store().keyspace(router.id) != nullptr) {
        out_.try_emplace(router.id, Out{now_ms}).first->second.has_left = !router.failed;
    } else {
        out_.erase(router.id);
    }
}

std::optional<gossip::claims::RouterId> GoneRouters::make_room(std::uint64_t now_ms) {
    if (out_.empty() || !is_room_short()) {
        return std::nullopt;
    }
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    std::optional<gossip::claims::RouterId> oldest;
    for (const auto& [router, out] : out_) {
        const bool gives_way =
            (out.has_left || now_ms >= out.since_ms + parts_.config.agents.owner_hold_ms) &&
            !store.is_eligible(router) && parts_.plane.session_of(router) == nullptr;
        if (gives_way && (!oldest || out.since_ms < out_.at(*oldest).since_ms)) {
            oldest = router;
        }
    }
    if (!oldest || store.is_reporting() ||
        parts_.plane.untaken_changes() + parts_.routes.counts().pending > kUnwrittenMax) {
        return std::nullopt;
    }
    parts_.plane.drop_claims(*oldest);
    out_.erase(*oldest);
    return oldest;
}

bool GoneRouters::is_room_short() const {
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    const gossip::claims::StoreLimits& limits = store.options().limits;
    const AgentsConfig& agents = parts_.config.agents;
    const CapabilitiesConfig& offers = parts_.config.capabilities;
    // The ports have one reserve, and the tenants another. One registration may take many entries.
    const auto lacks_offers = [&](std::uint64_t used, std::uint64_t capacity) {
        return used > 0 && is_filling(used + agents.capabilities_max,
                                      capacity,
                                      2 * std::uint64_t{agents.reserve_percent});
    };
    constexpr std::uint64_t kListsReservedPercent = 25;
    return parts_.plane.catch_up().has_refused() ||
           (is_filling(store.counted(), limits.records_max, 0) &&
            is_filling(store.occupied(), limits.records_max, 0)) ||
           is_filling(store.sets().bytes(), limits.sets.bytes_max, kListsReservedPercent) ||
           is_filling(parts_.fib.agents(), agents.agents_max, 0) ||
           lacks_offers(parts_.rib.names_held(), offers.names_max) ||
           lacks_offers(parts_.rib.patterns_held(), offers.patterns_max) ||
           lacks_offers(parts_.rib.offers_held(), offers.providers_max);
}

}  // namespace posthaste::controlplane
