// SPDX-License-Identifier: BSD-3-Clause
// Addresses with ports, and 64-bit ids, from and to text. All other code uses these functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "routing/base/address.h"

namespace posthaste::controlplane {

struct EndpointText {
    routing::IpAddress address;
    std::optional<std::uint16_t> port;  // not 0
};

// IPv4, IPv4:PORT, IPv6, [IPv6] or [IPv6]:PORT; any address.
[[nodiscard]] std::optional<EndpointText> endpoint_from_text(std::string_view text) noexcept;
// The same, but only for a unicast host address.
[[nodiscard]] std::optional<EndpointText> host_endpoint_from_text(std::string_view text) noexcept;

struct NamedEndpoint {
    std::string_view name;              // a part of the text
    std::optional<std::uint16_t> port;  // not 0
};

// HOST or HOST:PORT, where HOST is a host name. A mistyped address such as 10.9.0.300 is none.
[[nodiscard]] std::optional<NamedEndpoint> named_endpoint_from_text(std::string_view text) noexcept;

// "10.9.0.1:7946", "[2001:db8::1]:7946"
[[nodiscard]] std::string text_of(const routing::IpAddress& address, std::uint16_t port);
// 16 hexadecimal digits.
[[nodiscard]] std::string hex_text(std::uint64_t number);

// Two hexadecimal digits for each byte.
[[nodiscard]] std::string hex_of_bytes(std::span<const std::uint8_t> bytes);

}  // namespace posthaste::controlplane
