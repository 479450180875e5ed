// SPDX-License-Identifier: BSD-3-Clause
// Probe: one frame of the selftest, a UDP datagram with a stamp and a pattern. Pure.
//
// Its addresses are from the ranges for benchmarks (RFC 2544, RFC 5180), so no host answers it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "routing/base/address.h"

namespace posthaste::controlplane::selftest {

// One of the two ports: 0 or 1.
using Side = unsigned;

[[nodiscard]] constexpr Side opposite(Side side) {
    return 1 - side;
}

// The IP packet of a message without payload, over IPv4.
inline constexpr std::uint16_t kShortestPacket = 92;

struct Probe {
    routing::Mac source;
    routing::Mac destination;
    std::uint16_t vlan = 0;  // 0: untagged
    routing::IpAddress source_ip;
    routing::IpAddress destination_ip;
    std::uint16_t flow = 0;  // chooses the UDP source port
    std::uint16_t ip_bytes = kShortestPacket;
    std::uint16_t tx_queue = 0;
    bool wrong_checksum = false;
};

struct Stamp {
    std::uint64_t batch = 0;  // differs between all exchanges, also those of other selftests
    std::uint32_t index = 0;  // in the batch
};

struct SeenProbe {
    Stamp stamp;
    std::uint16_t vlan = 0;
    std::span<const std::uint8_t> datagram;  // from the UDP header to the end of the frame
};

[[nodiscard]] routing::IpAddress test_address(routing::Family family,
                                              Side side,
                                              std::uint16_t host = 1);

[[nodiscard]] std::vector<std::uint8_t> write_probe(const Probe& probe,
                                                    std::uint16_t udp_port,
                                                    const Stamp& stamp);

// nullopt: the frame is too short for a stamp, or is no IP packet. Other frames give some stamp.
[[nodiscard]] std::optional<SeenProbe> read_probe(std::span<const std::uint8_t> frame) noexcept;

}  // namespace posthaste::controlplane::selftest
