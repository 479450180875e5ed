// SPDX-License-Identifier: BSD-3-Clause
// HeaderTemplate: all that is the same in the outer headers of messages that leave from one address
// of a port. The control thread builds it. The fast path reads it in pieces of 16 bytes, and writes
// the same bytes as rewrite_frame().
#pragma once

#include <array>
#include <cstdint>

#include "routing/frame/frame.h"

namespace posthaste::routing {

// As it lies in a frame; 0: the port has none.
[[nodiscard]] std::uint32_t vlan_tag_of(const PortRules& rules) noexcept;

struct alignas(64) HeaderTemplate {
    // `source` null: the template is empty, and takes no message.
    HeaderTemplate(const PortRules& rules, const IpAddress* source, std::uint32_t mtu) noexcept;

    std::uint32_t bytes_max = 0;  // of a message with its header
    std::uint32_t link_bytes;     // of the Ethernet header with its tag

    // All further fields are in memory order.
    alignas(16) std::uint16_t udp_source;  // 0: the source port is kept
    Mac mac;
    std::uint32_t vlan_tag;
    std::uint16_t added_flags;  // the messages must not have them yet
    // What hop limit, flags and source address add to the UDP checksum.
    std::uint16_t udp_change = 0;

    // IPv6: the source address. IPv4: the header up to that address and without a checksum; the
    // first word is replaced by the sum of the others.
    std::array<std::uint32_t, 4> ip{};
};

}  // namespace posthaste::routing
