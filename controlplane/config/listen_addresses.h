// SPDX-License-Identifier: BSD-3-Clause
// The values of --listen and of [http] listen: from what a user types to ports and their addresses.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/base/address.h"

namespace posthaste::controlplane {

struct ListenPort {
    std::uint16_t port = 0;  // 0: any free one
    // Each once; none beside 0.0.0.0 or :: of its family.
    std::vector<routing::IpAddress> addresses{};
};

// Each word is ADDRESS, ADDRESS:PORT, :PORT or PORT. "localhost" and ":PORT" stand for an address
// of each family; `has_ipv6` tells whether the machine has ::1. The error has cause and cure.
[[nodiscard]] std::expected<std::vector<ListenPort>, std::string> parse_listen(
    std::span<const std::string> words, bool has_ipv6);
// The same words, separated by commas, and without port 0; or "off". nullopt: one is invalid.
[[nodiscard]] std::optional<std::vector<ListenPort>> parse_http_listen(std::string_view text,
                                                                       bool has_ipv6);

}  // namespace posthaste::controlplane
