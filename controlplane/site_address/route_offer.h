// SPDX-License-Identifier: BSD-3-Clause
// Decides which route to its service addresses a router offers to BIRD. Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "controlplane/service/service_judge.h"

namespace posthaste::controlplane {

enum class RouteOffer : std::uint8_t {
    withdrawn,
    last_resort,  // switches use it only if no router has a better one
    offered,
};

// Follows the rules of VRRP; see Fitness. `serves`: the router is not stopping, and its workers
// run.
[[nodiscard]] constexpr RouteOffer next_offer(RouteOffer before,
                                              const ServiceState& state,
                                              bool serves) noexcept {
    if (!serves || state.gives_agents_away) {
        return RouteOffer::withdrawn;
    }
    const bool keeps = state.fitness == Fitness::keeps && before == RouteOffer::offered;
    return state.fitness == Fitness::able || keeps ? RouteOffer::offered : RouteOffer::last_resort;
}

// Each port has its own metric, so that the kernel keeps a route for each.
// configs/bird/posthaste.conf knows a last resort by its metric.
[[nodiscard]] constexpr std::uint32_t metric_of(RouteOffer offer, std::size_t port) noexcept {
    return (offer == RouteOffer::offered ? 100 : 1'000) + static_cast<std::uint32_t>(port);
}

}  // namespace posthaste::controlplane
