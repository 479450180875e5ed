// SPDX-License-Identifier: BSD-3-Clause
// Reading: the state of parse_frame() while it parses a frame. Used by parse.cpp and
// parse_neighbour.cpp.
#pragma once

#include <cstdint>

#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

// `first` bytes can be read; the frame has `whole` bytes.
struct Reading {
    const std::uint8_t* bytes;
    std::uint32_t first;
    std::uint32_t whole;
    const PortRules& rules;
    ChecksumHint hint;
    FrameView& view;
    bool group = false;    // the destination MAC is a group address
    bool pending = false;  // UDP checksum not verified here
    bool partial = false;  // UDP checksum covers the pseudo header only

    // Drop::none if all bytes before `end` can be read.
    [[nodiscard]] Drop reach(std::uint32_t end) const noexcept {
        if (end <= first) [[likely]] {
            return Drop::none;
        }
        return end <= whole ? Drop::segmented : Drop::too_short;
    }
};

[[nodiscard]] inline bool same_ipv4(const IpAddress& ip, const std::uint8_t* at) noexcept {
    return outer::load<std::uint32_t>(ip.bytes.data()) == outer::load<std::uint32_t>(at);
}

[[nodiscard]] inline bool same_ipv6(const std::uint8_t* a, const std::uint8_t* b) noexcept {
    return ((outer::load<std::uint64_t>(a) ^ outer::load<std::uint64_t>(b)) |
            (outer::load<std::uint64_t>(a + 8) ^ outer::load<std::uint64_t>(b + 8))) == 0;
}

[[nodiscard]] inline bool is_port_ipv4(const PortRules& rules, const std::uint8_t* at) noexcept {
    for (unsigned i = 0; i < rules.ipv4_count; ++i) {
        if (same_ipv4(rules.ipv4[i], at)) [[likely]] {
            return true;
        }
    }
    return false;
}

[[nodiscard]] inline bool is_port_ipv6(const PortRules& rules, const std::uint8_t* at) noexcept {
    for (unsigned i = 0; i < rules.ipv6_count; ++i) {
        if (same_ipv6(rules.ipv6[i].bytes.data(), at)) [[likely]] {
            return true;
        }
    }
    return false;
}

// Parsers for frames that the control thread handles: ARP, ICMP and neighbour discovery. `to_port`:
// the IP destination is an address of the port.
[[nodiscard]] Drop parse_arp(Reading& in) noexcept;
[[nodiscard]] Drop parse_icmp(Reading& in,
                              std::uint32_t payload_bytes,
                              std::uint8_t echo_request,
                              bool to_port) noexcept;
// For a datagram that is not addressed to the port: Drop::none if it is a VRRP advertisement and
// the port shares an address of its family.
[[nodiscard]] Drop parse_vrrp(Reading& in) noexcept;
// For a datagram to the port that is no message and no ICMP: Drop::none if it is BGP or BFD and the
// port has a kernel interface, else `otherwise`.
[[nodiscard]] Drop parse_for_kernel(Reading& in,
                                    std::uint8_t protocol,
                                    std::uint32_t payload_bytes,
                                    Drop otherwise) noexcept;
// Whether the address is ff02::1, or ff02::1:ffXX:XXXX with the last 24 bits of an address of the
// port.
[[nodiscard]] bool is_neighbour_group(const PortRules& rules, const std::uint8_t* at) noexcept;

}  // namespace posthaste::routing
