// SPDX-License-Identifier: BSD-3-Clause
// The IPv6 multicast groups of neighbour discovery, and their MAC addresses.
#pragma once

#include <vector>

#include "routing/base/address.h"

namespace posthaste::controlplane {

inline constexpr routing::IpAddress kAllNodes = {
    {0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}, routing::Family::ipv6};

[[nodiscard]] routing::IpAddress solicited_node_address(const routing::IpAddress& ip) noexcept;
[[nodiscard]] routing::Mac multicast_mac(const routing::IpAddress& group) noexcept;
// Multicast MAC addresses of the solicited-node groups of these addresses. Empty without IPv6.
[[nodiscard]] std::vector<routing::Mac> discovery_groups(
    const std::vector<routing::Prefix>& addresses);

}  // namespace posthaste::controlplane
