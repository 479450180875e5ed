// SPDX-License-Identifier: BSD-3-Clause
// The IP packets that pass between a port and its kernel interface: BGP and BFD. Pure. The
// functions accept any bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "controlplane/neighbours/neighbour_frames.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

struct KernelPacket {
    std::span<std::uint8_t> bytes;    // without Ethernet's padding
    std::span<std::uint8_t> segment;  // from the TCP or UDP header on
    routing::IpAddress source;
    routing::IpAddress destination;
    std::uint8_t protocol = 0;
};

// Both give nullopt for all that is no whole packet of BGP or BFD.
[[nodiscard]] std::optional<KernelPacket> kernel_packet(std::span<std::uint8_t> ip) noexcept;
[[nodiscard]] std::optional<KernelPacket> kernel_packet_in(std::span<std::uint8_t> frame) noexcept;

// Completes a checksum that the sender has left to a device; see routing::is_partial_checksum().
void complete_checksum(const KernelPacket& packet) noexcept;

// Whether the packet begins with a BGP KEEPALIVE or UPDATE. A speaker sends these only after it has
// accepted the other one's OPEN (RFC 4271, section 8).
[[nodiscard]] bool shows_bgp_session(const KernelPacket& packet) noexcept;
// Whether it closes or resets a TCP connection.
[[nodiscard]] bool ends_connection(const KernelPacket& packet) noexcept;
// The hold time of the BGP OPEN with which it begins (RFC 4271, 4.2); nullopt: it has none.
[[nodiscard]] std::optional<std::uint16_t> bgp_hold_seconds(const KernelPacket& packet) noexcept;

[[nodiscard]] FrameBytes frame_of(const KernelPacket& packet,
                                  const LinkSide& link,
                                  const routing::Mac& to);

}  // namespace posthaste::controlplane
