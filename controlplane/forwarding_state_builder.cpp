// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/forwarding_state_builder.h"

#include <utility>

namespace posthaste::controlplane {

dataplane::PortView view_of(const PortConfig& config,
                            const dataplane::Port& port,
                            const DataplaneConfig& dataplane,
                            bool up,
                            const std::optional<ServedAddress>& served) {
    dataplane::PortView view;
    view.role = config.role;
    view.source_check = config.source_check;
    view.wants_keys = config.wants_keys();
    view.ethdev = port.ethdev();
    view.error_rate = error_share(config, dataplane.workers);
    view.mtu = port.mtu();
    view.up = up;
    routing::PortRules& rules = view.rules;
    rules.mac = port.mac();
    rules.vlan = config.vlan;
    rules.udp_port = dataplane.udp_port;
    rules.edge = config.role == dataplane::Role::edge;
    rules.verify_checksum = config.verify_checksum;
    rules.partial_checksums = port.partial_checksums();
    rules.shared_ip = config.shared_address.value_or(routing::IpAddress{});
    if (served) {
        rules.shared_mac = served->mac;
        rules.ipv4[rules.ipv4_count++] = served->ip;  // first: most frames are for it
    }
    for (const routing::Prefix& prefix : config.addresses) {
        const routing::IpAddress& ip = prefix.address;
        if (served && ip == served->ip) {
            continue;
        }
        if (ip.family == routing::Family::ipv4 && rules.ipv4_count < routing::kPortAddressesMax) {
            rules.ipv4[rules.ipv4_count++] = ip;
        } else if (ip.family == routing::Family::ipv6 &&
                   rules.ipv6_count < routing::kPortAddressesMax) {
            rules.ipv6[rules.ipv6_count++] = ip;
        }
    }
    return view;
}

std::unique_ptr<const dataplane::ForwardingState> build_forwarding_state(const Router& router) {
    auto forwarding = std::make_unique<dataplane::ForwardingState>();
    forwarding->version = router.forwarding_version + 1;
    forwarding->rules_version = router.authenticator->rules_version();
    forwarding->draining = router.draining;
    forwarding->patterns = router.patterns->any();
    forwarding->asks_routers = router.cluster_routes != nullptr;
    forwarding->local_first = router.config.capabilities.local_first;
    forwarding->fan_out_max = router.config.capabilities.fan_out_max;
    forwarding->ports.reserve(router.ports.size());
    for (std::size_t i = 0; i < router.ports.size(); ++i) {
        const PortSlot& slot = router.ports[i];
        forwarding->ports.push_back(view_of(router.config.ports[i],
                                            *slot.device,
                                            router.config.dataplane,
                                            slot.up,
                                            router.shared_addresses.served(i)));
    }
    for (std::size_t i = 0; i < router.ports.size(); ++i) {
        forwarding->ports[i].adopts_agents = router.shared_addresses.adopts_agents(i);
    }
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
