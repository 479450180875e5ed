// SPDX-License-Identifier: BSD-3-Clause
// ICMP's errors that say that a host cannot be reached (RFC 792, RFC 4443).
#pragma once

#include <cstdint>

namespace posthaste::routing {

// There is no route to it, or it does not answer on its link.
[[nodiscard]] constexpr bool is_host_unreachable(bool ipv4,
                                                 std::uint8_t type,
                                                 std::uint8_t code) noexcept {
    return ipv4 ? type == 3 && code <= 1 : type == 1 && (code == 0 || code == 3);
}

}  // namespace posthaste::routing
