// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/forwarding_state_builder.h"

#include <vector>

#include "controlplane/workers/port_views.h"

namespace posthaste::controlplane {

std::unique_ptr<const dataplane::ForwardingState> build_forwarding_state(const Router& router) {
    std::vector<PortStatus> ports;
    for (std::size_t i = 0; i < router.ports.size(); ++i) {
        PortStatus& port = ports.emplace_back(status_of(*router.ports[i].device));
        port.up = router.ports[i].up;
        port.served = router.shared_addresses.served(i);
        port.adopts_agents = router.shared_addresses.adopts_agents(i);
    }
    auto forwarding =
        std::make_unique<dataplane::ForwardingState>(configured_state(router.config, ports));
    forwarding->version = router.forwarding_version + 1;
    forwarding->rules_version = router.authenticator->rules_version();
    forwarding->draining = router.draining;
    forwarding->patterns = router.patterns->any();
    forwarding->asks_routers = router.cluster_routes != nullptr;
    forwarding->adjacencies = router.neighbours->adjacencies();
    for (const RouterSlot& slot : router.router_table->routers()) {
        routing::FibEntry route;
        route.kind = routing::RouteKind::remote;
        route.router = static_cast<std::uint16_t>(forwarding->routers.size());
        route.endpoint.adjacency = slot.used ? slot.adjacency : routing::kNoAdjacency;
        forwarding->routers.push_back(route);
        if (slot.on_second_path) {
            forwarding->adjacencies[slot.adjacency] =
                forwarding->adjacencies[slot.second_adjacency];
        }
    }
    forwarding->policies = router.policies.current();
    forwarding->recordings = router.tracing.recordings();
    forwarding->prepare();
    return forwarding;
}

}  // namespace posthaste::controlplane
