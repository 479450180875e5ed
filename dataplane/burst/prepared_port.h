// SPDX-License-Identifier: BSD-3-Clause
// Data about ports and paths to other routers that is precomputed for the fast path whenever they
// change. Part of the ForwardingState.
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

    // Length of the Ethernet header, including any VLAN tag.
    [[nodiscard]] std::uint32_t link_bytes() const noexcept {
        return routing::outer::kEthernetBytes + (vlan_tag != 0 ? routing::outer::kTagBytes : 0);
    }

    // The port's MAC address, then those of its IPv4 and IPv6 virtual IPs, in memory order.
    std::array<std::uint64_t, 3> accepted_macs;
    std::uint32_t vlan_tag;  // in network byte order; 0: untagged
    bool has_ingress_policy = false;
};

// The fast path's copy of the Adjacency of another router.
struct PreparedPath {
    routing::Endpoint endpoint;  // its `source` is a result of source_for()
    // Message size limit. 0: the fast path does not use this path; only the pipeline stages do.
    std::uint16_t bytes_max = 0;
    std::uint16_t detour = routing::kNoDetour;
    bool is_resolved = false;
    bool is_spread = false;  // ForwardingState::path_for() chooses among several paths
};

// A port has header templates for IPv4, followed by those for IPv6. Each family has one template
// per value of Endpoint::source, followed by one per address in PortRules::own_addresses().
inline constexpr std::uint32_t kFirstOwnSource = routing::kAnySource + 1;
inline constexpr std::uint32_t kTemplatesOfFamily = kFirstOwnSource + routing::kPortAddressesMax;
inline constexpr std::uint32_t kTemplatesOfPort = 2 * kTemplatesOfFamily;

[[nodiscard]] inline std::uint32_t template_number(std::uint32_t port,
                                                   routing::Family family,
                                                   std::uint32_t source) noexcept {
    return port * kTemplatesOfPort + (family == routing::Family::ipv6 ? kTemplatesOfFamily : 0) +
           source;
}

// Returns the source IP address of the template numbered `source`; null if it has none.
[[nodiscard]] const routing::IpAddress* address_of_source(const routing::PortRules& rules,
                                                          routing::Family family,
                                                          std::uint8_t source) noexcept;

// Returns the number of the header template for frames to `to`: `source` if that template has a
// source address, or else the template of the port's own address that is nearest to `to`.
[[nodiscard]] std::uint8_t source_for(const routing::PortRules& rules,
                                      const routing::IpAddress& to,
                                      std::uint8_t source) noexcept;

// Returns the index of the first address in `own` with the longest common prefix with `to` (RFC
// 6724, rule 8). `own` must not be empty.
[[nodiscard]] std::size_t nearest_address(std::span<const routing::IpAddress> own,
                                          const routing::IpAddress& to) noexcept;

}  // namespace posthaste::dataplane
