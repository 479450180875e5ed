// SPDX-License-Identifier: BSD-3-Clause
// Selects the frames for the control thread: ARP, ICMP, neighbour discovery, VRRP, BGP and BFD.
#include <algorithm>

#include "routing/frame/icmp_errors.h"
#include "routing/frame/reading.h"

namespace posthaste::routing {

using namespace outer;

namespace {

// Whether this is "port unreachable", "host unreachable" or "packet too big" (RFC 792, RFC 1191,
// RFC 4443) for a datagram that a router sent. The ICMP message quotes the datagram after 8 bytes:
// its IP header and at least 8 more bytes.
[[nodiscard]] bool refuses_message(const Reading& in, std::uint32_t payload_bytes) noexcept {
    constexpr std::uint32_t kQuote = 8;
    const bool four = in.view.family == Family::ipv4;
    const std::uint8_t* const icmp = in.bytes + in.view.l4;
    const std::uint8_t* const ip = icmp + kQuote;
    const std::uint32_t there = std::min(payload_bytes, in.first - in.view.l4);
    const bool closed = icmp[0] == (four ? 3 : 1) && icmp[1] == (four ? 3 : 4);
    const bool too_big = four ? icmp[0] == 3 && icmp[1] == 4 : icmp[0] == 2;
    const bool no_host = in.rules.edge && is_host_unreachable(four, icmp[0], icmp[1]);
    if ((!closed && !too_big && !no_host) || there < kQuote + (four ? kIpv4Bytes : kIpv6Bytes)) {
        return false;
    }
    const std::uint32_t ip_bytes = four ? (ip[0] & 0x0fU) * 4 : kIpv6Bytes;
    // Between routers the source port may be any.
    const bool any_port = too_big && !in.rules.edge;
    return ip[four ? 9 : 6] == kProtocolUdp && there >= kQuote + ip_bytes + kUdpBytes &&
           (any_port || load_be16(ip + ip_bytes + kUdpSource) == in.rules.udp_port);
}

}  // namespace

bool is_neighbour_group(const PortRules& rules, const std::uint8_t* at) noexcept {
    constexpr std::uint8_t kAllNodes[16] = {0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1};
    constexpr std::uint8_t kSolicited[13] = {0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff};
    if (std::equal(at, at + 16, kAllNodes)) {
        return true;
    }
    if (!std::equal(at, at + 13, kSolicited)) {
        return false;
    }
    return std::any_of(rules.ipv6.begin(), rules.ipv6.begin() + rules.ipv6_count, [&](auto& ip) {
        return std::equal(at + 13, at + 16, ip.bytes.begin() + 13);
    });
}

// Accepts ARP for IPv4 over Ethernet that requests an address of the port, or announces the
// sender's own.
Drop parse_arp(Reading& in) noexcept {
    const std::uint32_t at = in.view.l3;
    if (const Drop why = in.reach(at + kArpBytes); why != Drop::none) {
        return why;
    }
    constexpr std::uint8_t kEthernetIpv4[6] = {0, 1, 0x08, 0, 6, 4};
    const std::uint8_t* const arp = in.bytes + at;
    if (!std::equal(arp, arp + 6, kEthernetIpv4)) {
        return Drop::wrong_protocol;
    }
    const bool announces = load<std::uint32_t>(arp + 14) == load<std::uint32_t>(arp + 24);
    if (!announces && !is_port_ipv4(in.rules, arp + 24)) {
        return Drop::wrong_address;
    }
    in.view.kind = FrameKind::neighbour;
    return Drop::none;
}

// Accepts echo requests, neighbour discovery, and errors about the router's datagrams.
Drop parse_icmp(Reading& in,
                std::uint32_t payload_bytes,
                std::uint8_t echo_request,
                bool to_port) noexcept {
    constexpr std::uint8_t kRouterSolicitation = 133;
    constexpr std::uint8_t kRedirect = 137;
    if (payload_bytes < kIcmpBytesMin) {
        return Drop::wrong_protocol;
    }
    if (const Drop why = in.reach(in.view.l4 + kIcmpBytesMin); why != Drop::none) {
        return why;
    }
    const std::uint8_t type = in.bytes[in.view.l4];
    const bool discovery =
        in.view.family == Family::ipv6 && type >= kRouterSolicitation && type <= kRedirect;
    if (!discovery && type != echo_request && !refuses_message(in, payload_bytes)) {
        return Drop::wrong_protocol;
    }
    if (!discovery && !to_port) {
        return Drop::wrong_address;
    }
    if (!discovery && in.group) {
        return Drop::wrong_mac;
    }
    in.view.kind = FrameKind::neighbour;
    return Drop::none;
}

Drop parse_vrrp(Reading& in) noexcept {
    constexpr std::uint8_t kProtocolVrrp = 112;
    constexpr std::uint8_t kGroup4[4] = {224, 0, 0, 18};
    constexpr std::uint8_t kGroup6[16] = {0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x12};
    const std::uint8_t* const ip = in.bytes + in.view.l3;
    const bool is_vrrp =
        in.view.family == Family::ipv4
            ? ip[9] == kProtocolVrrp && std::equal(kGroup4, kGroup4 + 4, ip + kIpv4Destination)
            : ip[6] == kProtocolVrrp && same_ipv6(kGroup6, ip + kIpv6Destination);
    if (!is_vrrp || !in.group || in.rules.shared_address(in.view.family).is_none()) {
        return Drop::wrong_address;
    }
    in.view.kind = FrameKind::neighbour;
    return Drop::none;
}

bool is_bgp_or_bfd(std::uint8_t protocol, const std::uint8_t* l4) noexcept {
    constexpr std::uint8_t kProtocolTcp = 6;
    constexpr std::uint16_t kBgpPort = 179;
    constexpr std::uint16_t kBfdPort = 3'784;
    const std::uint16_t to = load_be16(l4 + 2);
    return protocol == kProtocolTcp ? to == kBgpPort || load_be16(l4) == kBgpPort
                                    : protocol == kProtocolUdp && to == kBfdPort;
}

Drop parse_for_kernel(Reading& in,
                      std::uint8_t protocol,
                      std::uint32_t payload_bytes,
                      Drop otherwise) noexcept {
    if (!in.rules.has_kernel_interface || in.group || payload_bytes < kUdpBytes ||
        in.reach(in.view.l4 + kUdpBytes) != Drop::none ||
        !is_bgp_or_bfd(protocol, in.bytes + in.view.l4)) {
        return otherwise;
    }
    in.view.kind = FrameKind::neighbour;
    return Drop::none;
}

}  // namespace posthaste::routing
