// SPDX-License-Identifier: BSD-3-Clause
// The IPv4 and ARP packets of simulated hosts, and their Ethernet frames. Numbers are in host
// order.
#pragma once

#include <netinet/in.h>

#include <array>
#include <compare>
#include <optional>

#include "tests/sim/simulator/kernel/file.h"

namespace posthaste::sim {

using Ip = std::uint32_t;
using Mac = std::array<std::uint8_t, 6>;

inline constexpr Mac kBroadcast{255, 255, 255, 255, 255, 255};
inline constexpr std::size_t kEthernetBytes = 14;
inline constexpr std::size_t kUdpOverhead = 28;  // with the IP header

struct Endpoint {
    Ip ip = 0;
    std::uint16_t port = 0;

    [[nodiscard]] static Endpoint of(const sockaddr& address);
    [[nodiscard]] sockaddr_in to_kernel() const;
    auto operator<=>(const Endpoint&) const = default;
};

struct Flow {
    Endpoint from;
    Endpoint to;

    [[nodiscard]] Flow reversed() const { return {to, from}; }

    auto operator<=>(const Flow&) const = default;
};

// A UDP datagram, a TCP segment, or the ICMP error "destination unreachable" for a datagram.
struct Packet {
    std::uint8_t protocol = IPPROTO_UDP;
    Flow flow{};
    ByteView data{};  // of an error: those that it quotes
    std::uint8_t hop_limit = 64;
    // TCP
    std::uint8_t flags = 0;
    std::uint32_t sequence = 0;
    std::uint32_t acknowledged = 0;
    // ICMP
    std::uint8_t code = 0;
    std::uint16_t mtu = 0;
    Flow refused{};
    std::size_t refused_bytes = 0;

    // nullopt: the frame has something else. A wrong checksum aborts, since no link damages frames.
    [[nodiscard]] static std::optional<Packet> of(ByteView frame);
    // Without MAC addresses.
    [[nodiscard]] Bytes to_frame() const;
};

struct Arp {
    bool is_request = false;
    Mac sender_mac{};
    Ip sender = 0;
    Mac target_mac{};
    Ip target = 0;

    [[nodiscard]] static std::optional<Arp> of(ByteView frame);
    [[nodiscard]] Bytes to_frame() const;
};

[[nodiscard]] Mac destination_of(ByteView frame);
[[nodiscard]] Mac source_of(ByteView frame);

}  // namespace posthaste::sim
