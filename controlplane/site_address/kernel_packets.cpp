// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/kernel_packets.h"

#include <algorithm>
#include <cstddef>

#include "controlplane/neighbours/frame_builder.h"
#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

using routing::Family;
using routing::read_u16;

namespace {

constexpr std::uint8_t kTcp = 6;
constexpr std::size_t kTcpBytesMin = 20;
constexpr std::size_t kUdpHeaderBytes = 8;

// From its type on, which follows the marker and the length.
std::span<const std::uint8_t> bgp_message_of(const KernelPacket& packet) noexcept {
    constexpr std::size_t kTypeAt = 18;
    if (packet.protocol != kTcp) {
        return {};
    }
    const std::size_t at = static_cast<std::size_t>(packet.segment[12] >> 4U) * 4 + kTypeAt;
    return packet.segment.subspan(std::min(at, packet.segment.size()));
}

}  // namespace

std::optional<KernelPacket> kernel_packet(std::span<std::uint8_t> ip) noexcept {
    if (ip.size() < wire::kIpv4BytesMin) {
        return std::nullopt;
    }
    const bool ipv4 = ip[0] >> 4 == 4;
    const std::size_t header = ipv4 ? std::size_t{ip[0] & 0x0fU} * 4 : wire::kIpv6Bytes;
    const std::size_t total = ipv4 ? read_u16(ip, 2) : header + read_u16(ip, 4);
    const std::uint8_t protocol = ip[ipv4 ? 9 : 6];
    const bool is_whole = ipv4 ? (read_u16(ip, 6) & 0x3fffU) == 0 : ip[0] >> 4 == 6;
    if (!is_whole || header < wire::kIpv4BytesMin || total > ip.size() ||
        total < header + (protocol == kTcp ? kTcpBytesMin : kUdpHeaderBytes) ||
        !routing::is_bgp_or_bfd(protocol, &ip[header])) {
        return std::nullopt;
    }
    const Family family = ipv4 ? Family::ipv4 : Family::ipv6;
    KernelPacket packet{
        ip.first(total), ip.first(total).subspan(header), {{}, family}, {{}, family}, protocol};
    const std::size_t size = packet.source.size();
    const auto addresses = ip.subspan(ipv4 ? 12 : 8, 2 * size);
    std::ranges::copy(addresses.first(size), packet.source.bytes.begin());
    std::ranges::copy(addresses.last(size), packet.destination.bytes.begin());
    return packet;
}

std::optional<KernelPacket> kernel_packet_in(std::span<std::uint8_t> frame) noexcept {
    if (frame.size() < wire::kEthernetBytes + 4) {
        return std::nullopt;
    }
    const std::size_t at = wire::kEthernetBytes + (read_u16(frame, 12) == wire::kTypeVlan ? 4 : 0);
    const std::uint16_t type = read_u16(frame, at - 2);
    return type == wire::kTypeIpv4 || type == wire::kTypeIpv6 ? kernel_packet(frame.subspan(at))
                                                              : std::nullopt;
}

void complete_checksum(const KernelPacket& packet) noexcept {
    const std::size_t at = packet.protocol == kTcp ? 16 : 6;
    const std::uint64_t pseudo = routing::ones_sum(wire::as_bytes(packet.source)) +
                                 routing::ones_sum(wire::as_bytes(packet.destination)) +
                                 packet.protocol + packet.segment.size();
    if (routing::fold_checksum(pseudo) != (read_u16(packet.segment, at) ^ 0xffffU)) {
        return;
    }
    const std::uint16_t sum = routing::fold_checksum(routing::ones_sum(packet.segment));
    const std::uint16_t sent = sum == 0 ? 0xffff : sum;  // for UDP, 0 means that there is none
    packet.segment[at] = static_cast<std::uint8_t>(sent >> 8);
    packet.segment[at + 1] = static_cast<std::uint8_t>(sent);
}

bool shows_bgp_session(const KernelPacket& packet) noexcept {
    constexpr std::uint8_t kUpdate = 2;
    constexpr std::uint8_t kKeepalive = 4;
    const auto message = bgp_message_of(packet);
    return !message.empty() && (message[0] == kUpdate || message[0] == kKeepalive);
}

bool ends_connection(const KernelPacket& packet) noexcept {
    constexpr unsigned kFinOrReset = 0x05;
    return packet.protocol == kTcp && (packet.segment[13] & kFinOrReset) != 0;
}

std::optional<std::uint16_t> bgp_hold_seconds(const KernelPacket& packet) noexcept {
    constexpr std::uint8_t kOpen = 1;
    const auto message = bgp_message_of(packet);
    return message.size() >= 6 && message[0] == kOpen ? std::optional(read_u16(message, 4))
                                                      : std::nullopt;
}

FrameBytes frame_of(const KernelPacket& packet, const LinkSide& link, const routing::Mac& to) {
    const bool ipv4 = packet.source.family == Family::ipv4;
    wire::FrameBuilder frame(
        link, to, ipv4 ? wire::kTypeIpv4 : wire::kTypeIpv6, packet.bytes.size());
    frame.put(packet.bytes);
    return frame.finish();
}

}  // namespace posthaste::controlplane
