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

    // The destination MAC addresses that the port accepts: its own, then those of its IPv4 and IPv6
    // virtual IPs (VRRP). Each occupies the first six bytes of its word.
    std::array<std::uint64_t, 3> accepted_macs;
    std::uint32_t vlan_tag;  // in network byte order; 0: untagged
    bool has_ingress_policy = false;
};

// The fast path's copy of the Adjacency of another router.
struct PreparedPath {
    routing::Endpoint endpoint;  // `endpoint.source` selects the header template; see source_for()
    // Maximum message length on this path, in bytes. 0: the fast path does not use this path; only
    // the pipeline stages (the slow path) do.
    std::uint16_t bytes_max = 0;
    std::uint16_t detour = routing::kNoDetour;
    bool is_resolved = false;
    bool is_spread = false;  // ForwardingState::path_for() chooses among several paths
};

// A port has one precomputed header template per source IP address: first for IPv4, then for IPv6.
// Each family has one template per value of Endpoint::source. From index kFirstOwnSource on, it has
// one more per address in PortRules::own_addresses().
inline constexpr std::uint32_t kFirstOwnSource = routing::kAnySource + 1;
inline constexpr std::uint32_t kTemplatesOfFamily = kFirstOwnSource + routing::kPortAddressesMax;
inline constexpr std::uint32_t kTemplatesOfPort = 2 * kTemplatesOfFamily;

[[nodiscard]] inline std::uint32_t template_number(std::uint32_t port,
                                                   routing::Family family,
                                                   std::uint32_t source) noexcept {
    return port * kTemplatesOfPort + (family == routing::Family::ipv6 ? kTemplatesOfFamily : 0) +
           source;
}

// Returns the source IP address in the port's header template number `source` for this family; null
// if that template has no address.
[[nodiscard]] const routing::IpAddress* address_of_source(const routing::PortRules& rules,
                                                          routing::Family family,
                                                          std::uint8_t source) noexcept;

// Returns the number of the header template for frames to `to`. That is `source` if template
// `source` has a source IP address. Otherwise it is the template of the port's own address that
// shares the longest prefix with `to`.
[[nodiscard]] std::uint8_t source_for(const routing::PortRules& rules,
                                      const routing::IpAddress& to,
                                      std::uint8_t source) noexcept;

// Returns the index of the first address in `own` with the longest common prefix with `to` (RFC
// 6724, rule 8). `own` must not be empty.
[[nodiscard]] std::size_t nearest_address(std::span<const routing::IpAddress> own,
                                          const routing::IpAddress& to) noexcept;

}  // namespace posthaste::dataplane
