// SPDX-License-Identifier: BSD-3-Clause
// The addresses of clients.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "routing/base/address.h"
#include "tools/daemon/address.h"

namespace posthaste::gate {

using routing::IpAddress;

// An IPv4 address that is mapped into IPv6 becomes one of IPv4.
[[nodiscard]] IpAddress unmapped(const IpAddress& address);
[[nodiscard]] IpAddress ip_of(const link::SocketAddress& address);
// Of a connected socket. None: the connection has already failed.
[[nodiscard]] std::optional<link::SocketAddress> peer_of(int socket);
[[nodiscard]] bool is_in(std::span<const routing::Prefix> networks, const IpAddress& address);
// What has a share of the limits: an address of IPv4, or a /64 of IPv6.
[[nodiscard]] IpAddress holder_of(IpAddress address);
// Whether it is localhost or an address of loopback.
[[nodiscard]] bool is_loopback_name(std::string_view host);
// Of HOST, HOST:PORT, [IPv6], [IPv6]:PORT or IPv6.
[[nodiscard]] std::string_view host_in(std::string_view authority);

}  // namespace posthaste::gate
