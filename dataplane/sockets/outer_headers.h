// SPDX-License-Identifier: BSD-3-Clause
// Writes synthetic Ethernet, IP and UDP headers for datagrams from a socket, so that workers get
// the same frames as from a NIC. Pure functions over bytes.
#pragma once

#include <cstdint>
#include <span>

#include "routing/base/address.h"
#include "routing/frame/frame.h"

namespace posthaste::dataplane {

// The addresses and IP header fields that a socket reports for a datagram or an error.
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

// Writes untagged Ethernet, IP and UDP headers: outer_bytes(family, false) bytes. The UDP checksum
// covers only the pseudo-header, as in a frame from a veth.
void write_datagram_headers(std::uint8_t* frame,
                            const Arrival& arrival,
                            std::uint32_t payload_bytes) noexcept;

// An error about a datagram that could not be delivered to the peer.
struct Refusal {
    routing::IpAddress reporter;
    std::uint16_t mtu = 0;                  // path MTU that was exceeded; 0: peer unreachable
    std::span<const std::uint8_t> quote{};  // the start of the datagram's payload
    bool has_no_host = false;               // if `mtu` is 0: host, not port, unreachable
};

// Writes the error as an ICMP or ICMPv6 frame. Returns the frame's length.
[[nodiscard]] std::size_t write_refusal_frame(std::uint8_t* frame,
                                              const Arrival& arrival,
                                              const Refusal& refusal) noexcept;

}  // namespace posthaste::dataplane
