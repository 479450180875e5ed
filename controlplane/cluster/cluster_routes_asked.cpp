// SPDX-License-Identifier: BSD-3-Clause
// ClusterRoutes: not-here messages for routers with outdated routes.
#include "controlplane/cluster/cluster_routes.h"

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using claims::RouterId;
using routing::AgentId;

void ClusterRoutes::tell_misrouted(std::span<const dataplane::Misrouted> frames) {
    for (const dataplane::Misrouted& frame : frames) {
        const AgentId& agent = frame.destination;
        const auto router = router_from(frame.from);
        const routing::FibEntry* const entry = parts_.fib.find(agent);
        if (entry != nullptr && entry->kind == routing::RouteKind::local) {
            ++counts_.hints_void;
        } else if (!router) {
            ++counts_.hints_strangers;
        } else if (parts_.plane.tell_not_here(*router, agent)) {
            ++counts_.hints_told;
        } else {
            ++counts_.hints_unsent;
        }
    }
}

// Finds a router by the source address of its frames. That is the address of the fabric port
// they leave by. A reload may change it, so the result is not cached.
std::optional<RouterId> ClusterRoutes::router_from(const routing::IpAddress& fabric) const {
    const std::vector<RouterSlot>& slots = parts_.router_table.routers();
    for (std::size_t slot = 0; slot < slots.size(); ++slot) {
        if (slots[slot].has_address(fabric)) {
            return router_at(static_cast<std::uint16_t>(slot));
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
