// SPDX-License-Identifier: BSD-3-Clause
// Endpoint: the port and the addresses of a local agent.
#pragma once

#include <cstdint>

#include "routing/base/address.h"

namespace posthaste::routing {

inline constexpr std::uint16_t kNoAdjacency = 0xffff;

// Where a local agent is reached. If `adjacency` is set (static agents whose MAC was resolved), the
// MAC is that of the adjacency. Otherwise it was learnt from the agent's registration.
struct Endpoint {
    IpAddress ip;
    // The port's address that the agent sends to: a number of its PortSources, or kAnySource.
    std::uint8_t source = 0;
    std::uint16_t udp_port = 0;
    Mac mac;
    std::uint16_t port = 0;  // index of the Posthaste port
    std::uint16_t adjacency = kNoAdjacency;

    friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

// Whether both are sockets of one host.
[[nodiscard]] inline bool same_host(const Endpoint& a, const Endpoint& b) noexcept {
    return a.port == b.port && a.mac == b.mac && a.ip == b.ip;
}

}  // namespace posthaste::routing
