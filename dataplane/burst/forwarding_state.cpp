// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/forwarding_state.h"

#include <algorithm>

#include "routing/base/check.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

namespace {

PreparedPath resolved_path(const Adjacency& to, const routing::PortRules& rules) noexcept {
    return {.endpoint = {.ip = to.ip,
                         .source = source_for(rules, to.ip, 0),
                         .udp_port = to.udp_port,
                         .mac = to.mac,
                         .port = to.port},
            .bytes_max = to.udp_source == 0 ? to.bytes_max : std::uint16_t{0},
            .detour = to.detour,
            .is_resolved = true,
            .is_spread = to.path_count != 0};
}

}  // namespace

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
    CHECK(ports.size() <= 32);  // a word of a vector has a bit for each
    prepared.clear();
    prepared.reserve(ports.size());
    templates.clear();
    templates.reserve(ports.size() * kTemplatesOfPort);
    up_ports = edge_ports = egress_policy_ports = 0;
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
        const routing::PortRules& rules = ports[i].rules;
        for (const routing::Family family : {routing::Family::ipv4, routing::Family::ipv6}) {
            for (std::uint8_t source = 0; source < kTemplatesOfFamily; ++source) {
                templates.emplace_back(rules, address_of_source(rules, family, source), least_mtu);
            }
        }
        PreparedPort& port = prepared.emplace_back(rules);
        port.has_ingress_policy = has_policy(routing::PolicyDirection::in);
        const std::uint64_t bit = std::uint64_t{1} << i;
        up_ports |= ports[i].up ? bit : 0;
        egress_policy_ports |= has_policy(routing::PolicyDirection::out) ? bit : 0;
        edge_ports |= ports[i].role == Role::edge ? bit : 0;
    }
    prepared_paths.clear();
    prepared_paths.reserve(adjacencies.size());
    for (const Adjacency& to : adjacencies) {
        const bool is_resolved = to.used && to.resolved && to.port < ports.size();
        prepared_paths.push_back(is_resolved ? resolved_path(to, ports[to.port].rules)
                                             : PreparedPath{});
    }
}

}  // namespace posthaste::dataplane
