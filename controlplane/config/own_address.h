// SPDX-License-Identifier: BSD-3-Clause
// [cluster] address = auto, or a network: for machines that get their address at the start, as
// containers do. Many routers can then have the same file.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/base/address.h"

namespace posthaste::controlplane {

struct HostAddress {
    routing::IpAddress address;
    bool has_default_route = false;  // its interface has one, in the family of the address
};

// The addresses of the kernel's interfaces that are up, in the kernel's order.
[[nodiscard]] std::vector<HostAddress> host_addresses();
// Empty: the kernel does not tell it.
[[nodiscard]] std::string own_host_name();

// Whether the text is `auto`, or a network such as 10.89.0.0/24.
[[nodiscard]] bool is_address_choice(std::string_view text);

// The address that such a text stands for. Loopback and link-local addresses are never chosen. IPv4
// comes before IPv6, then an interface with a default route before others. If no address fits, the
// result is 0.0.0.0 or ::. That is no error yet, because the file may be for another machine.
[[nodiscard]] routing::IpAddress choose_own_address(std::string_view choice,
                                                    std::span<const HostAddress> addresses);

}  // namespace posthaste::controlplane
