// SPDX-License-Identifier: BSD-3-Clause
// Writes the headers that a socket has taken away, so that workers get the same frames as from a
// card. Pure functions over bytes.
#pragma once

#include <cstdint>
#include <span>

#include "routing/base/address.h"
#include "routing/frame/frame.h"

namespace posthaste::dataplane {

// What a socket tells about a datagram or an error.
struct Arrival {
    routing::Mac peer_mac;
    routing::Mac own_mac;
    routing::IpAddress peer;
    routing::IpAddress own;
    std::uint16_t peer_port = 0;
    std::uint16_t own_port = 0;
    std::uint8_t hop_limit = routing::kOuterHopLimit;
    std::uint8_t traffic_class = 0;
};

// Writes outer_bytes(family, false) bytes. The UDP checksum is partial, as on a veth.
void write_datagram_headers(std::uint8_t* frame,
                            const Arrival& arrival,
                            std::uint32_t payload_bytes) noexcept;

// A datagram to the peer that did not arrive.
struct Refusal {
    routing::IpAddress reporter;
    std::uint16_t mtu = 0;                  // 0: the peer is unreachable
    std::span<const std::uint8_t> quote{};  // the start of its payload
    bool has_no_host = false;               // else only its UDP port is closed
};

// Writes the error in ICMP or ICMPv6. Returns the frame's length.
[[nodiscard]] std::size_t write_refusal_frame(std::uint8_t* frame,
                                              const Arrival& arrival,
                                              const Refusal& refusal) noexcept;

}  // namespace posthaste::dataplane
