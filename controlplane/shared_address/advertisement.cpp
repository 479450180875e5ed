// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/advertisement.h"

#include <algorithm>
#include <cstddef>

#include "controlplane/neighbours/frame_builder.h"
#include "routing/base/big_endian.h"

namespace posthaste::controlplane {

using namespace wire;
using routing::Family;
using routing::IpAddress;
using routing::Mac;
using routing::read_u16;

namespace {

constexpr std::uint8_t kProtocolVrrp = 112;
constexpr std::uint8_t kTtl = 255;              // a router would have lowered it
constexpr std::uint8_t kVersionAndType = 0x31;  // version 3, type 1: advertisement
constexpr std::size_t kVrrpBytes = 8;
constexpr std::uint32_t kIntervalUnitMs = 10;
constexpr std::uint32_t kIntervalMask = 0x0fff;
constexpr IpAddress kGroup = {{224, 0, 0, 18}, Family::ipv4};

IpAddress read_ipv4(Bytes bytes, std::size_t at) noexcept {
    IpAddress ip{{}, Family::ipv4};
    std::copy_n(bytes.begin() + static_cast<std::ptrdiff_t>(at), 4, ip.bytes.begin());
    return ip;
}

// The IPv4 datagram of a frame; empty if there is none.
Bytes packet_in(Bytes frame) noexcept {
    std::size_t at = kEthernetBytes;
    if (frame.size() < at + 4 + kIpv4BytesMin) {
        return {};
    }
    at += read_u16(frame, 12) == kTypeVlan ? 4 : 0;
    return read_u16(frame, at - 2) == kTypeIpv4 ? frame.subspan(at) : Bytes();
}

std::uint64_t pseudo_sum(const IpAddress& source, const IpAddress& to, std::size_t bytes) noexcept {
    const std::uint64_t sum = routing::ones_sum(as_bytes(source));
    return routing::ones_sum(as_bytes(to), sum) + kProtocolVrrp + bytes;
}

}  // namespace

FrameBytes make_advertisement(const LinkSide& link, const Advertisement& content) {
    const std::size_t bytes = kVrrpBytes + 4 * content.addresses.size();
    FrameBuilder frame(link, kVrrpGroupMac, kTypeIpv4, kIpv4BytesMin + bytes);
    put_ipv4(frame, content.source, kGroup, bytes, kProtocolVrrp, kTtl);
    const std::size_t start = frame.size();
    frame.put_u8(kVersionAndType);
    frame.put_u8(content.id);
    frame.put_u8(content.priority);
    frame.put_u8(static_cast<std::uint8_t>(content.addresses.size()));
    frame.put_u16(std::min(content.interval_ms / kIntervalUnitMs, kIntervalMask));
    frame.put_u16(0);
    for (const IpAddress& ip : content.addresses) {
        frame.put(as_bytes(ip));
    }
    frame.checksum(start, start + 6, pseudo_sum(content.source, kGroup, bytes));
    return frame.finish();
}

bool is_vrrp(Bytes frame) noexcept {
    const Bytes packet = packet_in(frame);
    return !packet.empty() && packet[9] == kProtocolVrrp;
}

tl::expected<Advertisement, std::string_view> parse_advertisement(Bytes frame) {
    using namespace std::string_view_literals;
    constexpr auto kShort = "it is too short"sv;
    const Bytes packet = packet_in(frame);
    if (!is_vrrp(frame)) {
        return tl::unexpected("it is not VRRP over IPv4"sv);
    }
    const std::size_t header_bytes = std::size_t{packet[0] & 0x0fU} * 4;
    const std::size_t total_bytes = read_u16(packet, 2);
    if (header_bytes < kIpv4BytesMin || total_bytes > packet.size() ||
        total_bytes < header_bytes + kVrrpBytes) {
        return tl::unexpected(kShort);
    }
    const Bytes vrrp = packet.subspan(header_bytes, total_bytes - header_bytes);
    if (packet[8] != kTtl) {
        return tl::unexpected("its TTL is not 255, so it comes from another network"sv);
    }
    if (vrrp[0] != kVersionAndType) {
        return tl::unexpected(vrrp[0] >> 4 == 2 ? "it has version 2 of VRRP, not 3"sv
                                                : "it is not an advertisement of VRRP version 3"sv);
    }
    const std::size_t count = vrrp[3];
    const std::size_t bytes = kVrrpBytes + 4 * count;
    if (vrrp.size() < bytes) {
        return tl::unexpected(kShort);
    }
    Advertisement content{.source = read_ipv4(packet, 12),
                          .id = vrrp[1],
                          .priority = vrrp[2],
                          .interval_ms = (read_u16(vrrp, 4) & kIntervalMask) * kIntervalUnitMs,
                          .addresses = {}};
    const std::uint64_t pseudo = pseudo_sum(content.source, read_ipv4(packet, 16), bytes);
    if (routing::fold_checksum(routing::ones_sum(vrrp.first(bytes), pseudo)) != 0) {
        return tl::unexpected("its checksum is wrong"sv);
    }
    if (content.interval_ms == 0) {
        return tl::unexpected("its interval is 0"sv);
    }
    for (std::size_t i = 0; i < count; ++i) {
        content.addresses.push_back(read_ipv4(vrrp, kVrrpBytes + 4 * i));
    }
    return content;
}

}  // namespace posthaste::controlplane
