// SPDX-License-Identifier: BSD-3-Clause
// Compares an address with the addresses of a port. Used by several checks.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

inline constexpr routing::Mac kVrrpGroupMac = {{0x01, 0x00, 0x5e, 0x00, 0x00, 0x12}};
inline constexpr routing::IpAddress kVrrpGroup6 = {
    {0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x12}, routing::Family::ipv6};
inline constexpr std::uint16_t kNoPort = 0xffff;

// kNoPort: no port has that name.
[[nodiscard]] std::uint16_t port_index(const Config& config, const std::string& name) noexcept;
[[nodiscard]] bool is_link_local(const routing::IpAddress& address);
[[nodiscard]] bool has_family(const PortConfig& port, routing::Family family);
// Both are false on a socket port. The router knows nothing of the kernel's links, and other
// programs have the port's addresses, too.
[[nodiscard]] bool is_on_link(const PortConfig& port, const routing::IpAddress& address);
[[nodiscard]] bool is_own(const PortConfig& port, const routing::IpAddress& address);
// Whether all host bits are zero or all are one: the IPv4 network or broadcast address.
[[nodiscard]] bool is_network_or_broadcast(const routing::Prefix& prefix,
                                           const routing::IpAddress& address);
// Whether `own`, one of a port's `addresses`, is a service address: a /32 or /128 that is on none
// of the port's links. Other ports and routers may have it too.
[[nodiscard]] bool is_service_address(std::span<const routing::Prefix> addresses,
                                      const routing::Prefix& own);
// Fabric ports have none.
[[nodiscard]] std::vector<routing::IpAddress> service_addresses(const PortConfig& port);
[[nodiscard]] bool has_service_address(const PortConfig& port, routing::Family family);
// The port's other addresses.
[[nodiscard]] std::vector<routing::Prefix> link_addresses(const PortConfig& port);
[[nodiscard]] const std::optional<routing::IpAddress>& shared_address_of(const PortConfig& port,
                                                                         routing::Family family);
// At most one of each family, IPv4 first.
[[nodiscard]] std::vector<routing::IpAddress> shared_addresses_of(const PortConfig& port);
// The VRID of the port's shared addresses; it must have one. 0: none can be derived.
[[nodiscard]] std::uint8_t virtual_router_id(const PortConfig& port);
// 00-00-5E-00-01-{VRID}, or 00-00-5E-00-02-{VRID} for IPv6
[[nodiscard]] routing::Mac virtual_router_mac(
    std::uint8_t id, routing::Family family = routing::Family::ipv4) noexcept;
// The UDP port on which the port receives.
[[nodiscard]] std::uint16_t udp_port_of(const Config& config, const PortConfig& port);

// Names the addresses for which the workers have no room. Empty if there are none.
[[nodiscard]] std::string excess_addresses_warning(const PortConfig& port);

// Whether sockets on these addresses cannot have the same UDP port.
[[nodiscard]] bool sockets_overlap(const routing::IpAddress& a, const routing::IpAddress& b);

// One of a port's `addresses`, as the file has it.
[[nodiscard]] std::string address_text(const routing::Prefix& own);

// "10.0.0.1/24, 2001:db8::1/64"
[[nodiscard]] std::string prefixes_text(const PortConfig& port);

}  // namespace posthaste::controlplane
