// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/forwarding_state.h"

#include <algorithm>

#include "routing/base/check.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

std::uint32_t ForwardingState::bytes_max_to(std::uint16_t port,
                                            const routing::IpAddress& host) const noexcept {
    std::uint32_t mtu = ports[port].mtu;
    if (!host_mtus.empty()) [[unlikely]] {
        const auto found = std::ranges::lower_bound(host_mtus, HostMtu{port, host, 0});
        if (found != host_mtus.end() && found->port == port && found->ip == host) {
            mtu = std::min<std::uint32_t>(mtu, found->mtu);
        }
    }
    return mtu - std::min(mtu, routing::ip_udp_bytes(host.family));
}

void ForwardingState::prepare() {
    CHECK(ports.size() <= 64);
    prepared.clear();
    prepared.reserve(ports.size());
    open_ports = direct_ports = direct_ipv6_ports = one_source_ports = edge_ports = 0;
    has_detours = std::ranges::any_of(
        adjacencies, [](const Adjacency& to) { return to.detour != routing::kNoDetour; });
    has_other_udp_ports = std::ranges::any_of(adjacencies, [this](const Adjacency& to) {
        return to.udp_port != 0 && to.port < ports.size() &&
               to.udp_port != ports[to.port].rules.udp_port;
    });
    auto host = host_mtus.begin();
    for (std::size_t i = 0; i < ports.size(); ++i) {
        const auto has_policy = [&](routing::PolicyDirection direction) {
            return policies != nullptr && policies->at(direction, i) != 0;
        };
        std::uint16_t least_mtu = ports[i].mtu;
        for (; host != host_mtus.end() && host->port == i; ++host) {
            least_mtu = std::min(least_mtu, host->mtu);
        }
        PreparedPort& port = prepared.emplace_back(ports[i].rules, least_mtu);
        port.has_ingress_policy = has_policy(routing::PolicyDirection::in);
        port.has_egress_policy = has_policy(routing::PolicyDirection::out);
        const std::uint64_t bit = std::uint64_t{1} << i;
        open_ports |= ports[i].up && !port.has_egress_policy ? bit : 0;
        direct_ports |= port.vlan_tag == 0 && port.has_one_ipv4_source ? bit : 0;
        direct_ipv6_ports |= port.vlan_tag == 0 && port.ipv6_source_mask != 0 ? bit : 0;
        one_source_ports |= port.has_one_ipv4_source ? bit : 0;
        edge_ports |= ports[i].role == Role::edge ? bit : 0;
    }
}

}  // namespace posthaste::dataplane
