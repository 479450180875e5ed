// SPDX-License-Identifier: BSD-3-Clause
// PreparedPort: what the fast path needs of a port, computed when the port changes. Part of the
// ForwardingState.
#pragma once

#include <array>
#include <cstdint>

#include "routing/frame/frame.h"
#include "routing/frame/header_pattern.h"
#include "routing/frame/header_template.h"

namespace posthaste::dataplane {

struct PreparedPort {
    PreparedPort(const routing::PortRules& rules, std::uint16_t mtu) noexcept;

    // --- frames that leave ---
    // For agents whose Endpoint::source is 0, if has_one_ipv4_source.
    routing::Ipv4Template usual_ipv4;
    // The longest message that reaches all hosts, with its header. 0: the port has no source
    // address of that family.
    std::uint32_t ipv4_bytes_max = 0;
    std::uint32_t ipv6_bytes_max = 0;
    std::uint32_t vlan_tag = 0;  // as it lies in a frame; 0: none
    bool has_one_ipv4_source = false;
    bool has_egress_policy = false;
    // By Endpoint::source. A mask has the bits of those templates that exist.
    std::uint16_t ipv4_source_mask = 0;
    std::uint16_t ipv6_source_mask = 0;
    std::array<routing::Ipv4Template, routing::kAnySource + 1> ipv4_sources;
    std::array<routing::Ipv6Template, routing::kAnySource + 1> ipv6_sources;
    // For all others, which get the nearest address. In the order of PortRules::own_addresses().
    std::uint8_t own_ipv4_count = 0;
    std::array<std::uint32_t, routing::kPortAddressesMax> own_ipv4_address{};  // in host order
    std::array<routing::Ipv4Template, routing::kPortAddressesMax> own_ipv4;
    std::array<routing::Ipv6Template, routing::kPortAddressesMax> own_ipv6;

    // --- frames that come in ---
    routing::HeaderPattern ipv4_pattern;
    routing::HeaderPattern ipv6_pattern;
    // The destinations that the port accepts, in memory order. Spare elements repeat the first.
    std::array<std::uint32_t, routing::kPortAddressesMax> accepted_ipv4{};
    // The port's own, and those of its shared IPv4 and IPv6 addresses.
    std::array<std::uint64_t, 3> accepted_macs{};
    bool has_ingress_policy = false;
};

}  // namespace posthaste::dataplane
