// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/forwarding_state.h"

#include "routing/base/check.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

void ForwardingState::prepare() {
    CHECK(ports.size() <= 64);
    prepared.clear();
    prepared.reserve(ports.size());
    open_ports = direct_ports = direct_ipv6_ports = edge_ports = 0;
    for (std::size_t i = 0; i < ports.size(); ++i) {
        const auto has_policy = [&](routing::PolicyDirection direction) {
            return policies != nullptr && policies->at(direction, i) != 0;
        };
        PreparedPort& port = prepared.emplace_back(ports[i].rules, ports[i].mtu);
        port.has_ingress_policy = has_policy(routing::PolicyDirection::in);
        port.has_egress_policy = has_policy(routing::PolicyDirection::out);
        const std::uint64_t bit = std::uint64_t{1} << i;
        open_ports |= ports[i].up && !port.has_egress_policy ? bit : 0;
        direct_ports |= port.vlan_tag == 0 && port.has_one_ipv4_source ? bit : 0;
        direct_ipv6_ports |= port.vlan_tag == 0 && ports[i].rules.ipv6_count == 1 ? bit : 0;
        edge_ports |= ports[i].role == Role::edge ? bit : 0;
    }
}

}  // namespace posthaste::dataplane
