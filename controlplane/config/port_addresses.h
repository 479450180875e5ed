// SPDX-License-Identifier: BSD-3-Clause
// Compares an address with the addresses of a port. Used by several checks.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "controlplane/config/config.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

inline constexpr routing::Mac kVrrpGroupMac = {{0x01, 0x00, 0x5e, 0x00, 0x00, 0x12}};
inline constexpr std::uint16_t kNoPort = 0xffff;

// kNoPort: no port has that name.
[[nodiscard]] std::uint16_t port_index(const Config& config, const std::string& name) noexcept;
[[nodiscard]] bool is_link_local(const routing::IpAddress& address);
[[nodiscard]] bool has_family(const PortConfig& port, routing::Family family);
[[nodiscard]] bool is_on_link(const PortConfig& port, const routing::IpAddress& address);
[[nodiscard]] bool is_own(const PortConfig& port, const routing::IpAddress& address);
// Whether all host bits are zero or all are one: the IPv4 network or broadcast address.
[[nodiscard]] bool is_network_or_broadcast(const routing::Prefix& prefix,
                                           const routing::IpAddress& address);
// The VRID of the port's shared address, which must be set. 0: none can be derived from it.
[[nodiscard]] std::uint8_t virtual_router_id(const PortConfig& port);
// 00-00-5E-00-01-{VRID}
[[nodiscard]] routing::Mac virtual_router_mac(std::uint8_t id) noexcept;
// "10.0.0.1/24, 2001:db8::1/64"
[[nodiscard]] std::string prefixes_text(const PortConfig& port);

}  // namespace posthaste::controlplane
