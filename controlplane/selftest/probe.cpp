// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/probe.h"

#include <cstring>
#include <string_view>

#include "controlplane/neighbours/frame_builder.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::string_view kProbeMark = "selftest";  // for someone who reads a capture
constexpr std::size_t kProbeUdpBytes = 8;
constexpr std::uint8_t kProbeProtocol = 17;

template <typename Value>
void put_value(wire::FrameBuilder& frame, const Value& value) {
    frame.put({reinterpret_cast<const std::uint8_t*>(&value), sizeof value});
}

}  // namespace

routing::IpAddress test_address(routing::Family family, Side side, std::uint16_t host) {
    const auto high = static_cast<std::uint8_t>(host >> 8);
    const auto low = static_cast<std::uint8_t>(host);
    const auto net = static_cast<std::uint8_t>(18 + side);
    if (family == routing::Family::ipv4) {
        return {{198, net, high, low}, family};
    }
    return {{0x20, 0x01, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, net, high, low}, family};
}

std::vector<std::uint8_t> write_probe(const Probe& probe,
                                      std::uint16_t udp_port,
                                      const Stamp& stamp) {
    const routing::Family family = probe.source_ip.family;
    const bool v6 = family == routing::Family::ipv6;
    const std::size_t udp_bytes = probe.ip_bytes - routing::ip_udp_bytes(family) + kProbeUdpBytes;
    const LinkSide link{probe.source, probe.vlan};
    wire::FrameBuilder frame(
        link, probe.destination, v6 ? wire::kTypeIpv6 : wire::kTypeIpv4, probe.ip_bytes);
    const auto source = wire::as_bytes(probe.source_ip);
    const auto destination = wire::as_bytes(probe.destination_ip);
    if (v6) {
        wire::put_ipv6(frame, probe.source_ip, probe.destination_ip, udp_bytes, kProbeProtocol);
    } else {
        wire::put_ipv4(frame, probe.source_ip, probe.destination_ip, udp_bytes, kProbeProtocol);
    }
    const std::size_t udp = frame.size();
    // An odd factor gives each flow its own dynamic port, and changes all its bits.
    frame.put_u16(0xc000U | ((probe.flow * 10'139U) & 0x3fffU));
    frame.put_u16(udp_port);
    frame.put_u16(udp_bytes);
    frame.put_u16(0);
    frame.put({reinterpret_cast<const std::uint8_t*>(kProbeMark.data()), kProbeMark.size()});
    put_value(frame, stamp.batch);
    put_value(frame, stamp.index);
    while (frame.size() < udp + udp_bytes) {
        frame.put_u8(static_cast<std::uint8_t>(frame.size() * 37 + stamp.index));
    }
    const std::uint64_t pseudo =
        routing::ones_sum(destination, routing::ones_sum(source, kProbeProtocol + udp_bytes));
    frame.checksum(udp, udp + 6, pseudo);
    std::vector<std::uint8_t> bytes = frame.finish();
    if (bytes[udp + 6] == 0 && bytes[udp + 7] == 0) {  // 0 would mean "no checksum" (RFC 768)
        bytes[udp + 6] = bytes[udp + 7] = 0xff;
    }
    if (probe.wrong_checksum) {
        bytes.back() ^= 1;
    }
    return bytes;
}

std::optional<SeenProbe> read_probe(std::span<const std::uint8_t> frame) noexcept {
    if (frame.size() < wire::kEthernetBytes + kShortestPacket) {
        return std::nullopt;
    }
    const auto word_at = [frame](std::size_t at) {
        return static_cast<std::uint16_t>(frame[at] << 8 | frame[at + 1]);
    };
    SeenProbe seen;
    std::size_t ip = wire::kEthernetBytes;
    if (word_at(ip - 2) == wire::kTypeVlan) {
        seen.vlan = word_at(ip) & wire::kVlanMask;
        ip += 4;
    }
    const std::uint16_t type = word_at(ip - 2);
    if (type != wire::kTypeIpv4 && type != wire::kTypeIpv6) {
        return std::nullopt;
    }
    seen.datagram = frame.subspan(ip + (type == wire::kTypeIpv6 ? 40 : 20));
    const std::uint8_t* const stamp = seen.datagram.data() + kProbeUdpBytes + kProbeMark.size();
    std::memcpy(&seen.stamp.batch, stamp, sizeof seen.stamp.batch);
    std::memcpy(&seen.stamp.index, stamp + sizeof seen.stamp.batch, sizeof seen.stamp.index);
    return seen;
}

}  // namespace posthaste::controlplane::selftest
