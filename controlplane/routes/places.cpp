// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/places.h"

#include <optional>
#include <unordered_map>

namespace posthaste::controlplane {

std::size_t places_after(const routing::Rib& rib,
                         const Config& next,
                         const StaticChanges& changes) {
    // Whether an id will have an agent and a route; nullopt: as now.
    struct Future {
        std::optional<bool> agent;
        std::optional<bool> route;
    };

    std::unordered_map<routing::AgentId, Future, routing::AgentIdHash> touched;
    for (const routing::AgentId& id : changes.agents.gone) {
        touched[id].agent = false;
    }
    for (const routing::AgentId& id : changes.routes.gone) {
        touched[id].route = false;
    }
    for (const std::size_t index : changes.agents.set) {
        touched[next.static_agents[index].agent].agent = true;
    }
    for (const std::size_t index : changes.routes.set) {
        touched[next.routes[index].agent].route = true;
    }
    std::size_t count = rib.route_count();
    for (const auto& [id, future] : touched) {
        const bool agent = rib.find_agent(id) != nullptr;
        const bool route = rib.find_route(id) != nullptr;
        count += future.agent.value_or(agent) || future.route.value_or(route) ? 1 : 0;
        count -= agent || route ? 1 : 0;
    }
    return count;
}

}  // namespace posthaste::controlplane
