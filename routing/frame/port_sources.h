// SPDX-License-Identifier: BSD-3-Clause
// PortSources: the addresses of an edge port by number. An agent's Endpoint has the number of the
// address that the agent sends to, and all frames to the agent leave from that address. An address
// keeps its number over a reload.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "routing/base/address.h"

namespace posthaste::routing {

inline constexpr std::size_t kPortAddressesMax = 8;  // of each family

// A number that no address has. Frames then leave from the shared address, or else from the one
// that is nearest to their destination. The numbers below it are for the port's own addresses and a
// shared one.
inline constexpr std::uint8_t kAnySource = kPortAddressesMax + 1;

struct PortSources {
    using Numbered = std::array<IpAddress, kAnySource + 1>;  // none: the number is free

    Numbered ipv4{};
    Numbered ipv6{};

    [[nodiscard]] const Numbered& of(Family family) const noexcept {
        return family == Family::ipv6 ? ipv6 : ipv4;
    }

    // kAnySource: the port does not have the address.
    [[nodiscard]] std::uint8_t number_of(const IpAddress& ip) const noexcept {
        const Numbered& all = of(ip.family);
        return static_cast<std::uint8_t>(std::find(all.begin(), all.end() - 1, ip) - all.begin());
    }
};

}  // namespace posthaste::routing
