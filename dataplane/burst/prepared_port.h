// SPDX-License-Identifier: BSD-3-Clause
// What the fast path needs of ports and of paths to other routers, computed when they change. Part
// of the ForwardingState.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "routing/frame/detour.h"
#include "routing/frame/frame.h"
#include "routing/frame/header_template.h"
#include "routing/frame/outer_layout.h"
#include "routing/lookup/endpoint.h"

namespace posthaste::dataplane {

struct PreparedPort {
    explicit PreparedPort(const routing::PortRules& rules) noexcept;

    // Of the Ethernet header with its tag.
    [[nodiscard]] std::uint32_t link_bytes() const noexcept {
        return routing::outer::kEthernetBytes + (vlan_tag != 0 ? routing::outer::kTagBytes : 0);
    }

    // The port's own, and those of its shared IPv4 and IPv6 addresses, in memory order.
    std::array<std::uint64_t, 3> accepted_macs;
    std::uint32_t vlan_tag;  // as it lies in a frame; 0: none
    bool has_ingress_policy = false;
};

// The Adjacency of another router.
struct PreparedPath {
    routing::Endpoint endpoint;   // its `source` is a result of source_for()
    std::uint16_t bytes_max = 0;  // 0: only the stages use the path
    std::uint16_t detour = routing::kNoDetour;
    bool is_resolved = false;
    bool is_spread = false;  // ForwardingState::path_for() chooses among several paths
};

// A port has header templates for IPv4, and then for IPv6. A family has one for each value of
// Endpoint::source, and then one for each of PortRules::own_addresses().
inline constexpr std::uint32_t kFirstOwnSource = routing::kAnySource + 1;
inline constexpr std::uint32_t kTemplatesOfFamily = kFirstOwnSource + routing::kPortAddressesMax;
inline constexpr std::uint32_t kTemplatesOfPort = 2 * kTemplatesOfFamily;

[[nodiscard]] inline std::uint32_t template_number(std::uint32_t port,
                                                   routing::Family family,
                                                   std::uint32_t source) noexcept {
    return port * kTemplatesOfPort + (family == routing::Family::ipv6 ? kTemplatesOfFamily : 0) +
           source;
}

// The source address in a template. Null: it has none.
[[nodiscard]] const routing::IpAddress* address_of_source(const routing::PortRules& rules,
                                                          routing::Family family,
                                                          std::uint8_t source) noexcept;

// `source` if its template has an address, or else the port's own address that is nearest to `to`.
[[nodiscard]] std::uint8_t source_for(const routing::PortRules& rules,
                                      const routing::IpAddress& to,
                                      std::uint8_t source) noexcept;

// The place of the first address in `own` that has the longest prefix in common with `to` (RFC
// 6724, rule 8). There must be one.
[[nodiscard]] std::size_t nearest_address(std::span<const routing::IpAddress> own,
                                          const routing::IpAddress& to) noexcept;

}  // namespace posthaste::dataplane
