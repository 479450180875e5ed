// SPDX-License-Identifier: BSD-3-Clause
// Writes frames of ARP, neighbour discovery and ICMP echo.
#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/neighbours/frame_builder.h"
#include "controlplane/neighbours/neighbour_frames.h"
#include "controlplane/neighbours/neighbour_wire.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

namespace {

using namespace wire;
using routing::Family;
using routing::IpAddress;
using routing::Mac;

struct ArpFields {
    std::uint16_t operation = 1;
    IpAddress sender;
    Mac target_mac;  // zero in a request
    IpAddress target;
};

FrameBytes make_arp(const LinkSide& link, const Mac& to, const ArpFields& fields) {
    FrameBuilder frame(link, to, kTypeArp, kArpBytes);
    frame.put_u16(1);
    frame.put_u16(kTypeIpv4);
    frame.put_u8(6);
    frame.put_u8(4);
    frame.put_u16(fields.operation);
    frame.put(link.mac.bytes);
    frame.put(as_bytes(fields.sender));
    frame.put(fields.target_mac.bytes);
    frame.put(as_bytes(fields.target));
    return frame.finish();
}

struct DiscoveryFields {
    std::uint8_t type = kSolicitation;
    std::uint8_t flags = 0;
    IpAddress source;
    IpAddress destination;
    IpAddress target;
    bool with_link_address = true;
};

FrameBytes make_discovery(const LinkSide& link, const Mac& to, const DiscoveryFields& fields) {
    const std::size_t bytes = kDiscoveryBytes + (fields.with_link_address ? 8 : 0);
    FrameBuilder frame(link, to, kTypeIpv6, kIpv6Bytes + bytes);
    put_ipv6(frame, fields.source, fields.destination, bytes, kProtocolIcmpv6, kDiscoveryHopLimit);
    const std::size_t start = frame.size();
    frame.put_u8(fields.type);
    frame.put_zeros(3);
    const bool as_router = link.is_virtual_router && fields.type == kAdvertisement;
    frame.put_u8(static_cast<std::uint8_t>(fields.flags | (as_router ? kFlagRouter : 0)));
    frame.put_zeros(3);
    frame.put(as_bytes(fields.target));
    if (fields.with_link_address) {
        frame.put_u8(fields.type == kSolicitation ? kOptionSourceLink : kOptionTargetLink);
        frame.put_u8(1);
        frame.put(link.mac.bytes);
    }
    frame.checksum(start, start + 2, pseudo_sum6(fields.source, fields.destination, bytes));
    return frame.finish();
}

}  // namespace

FrameBytes make_request(const LinkSide& link,
                        const IpAddress& source,
                        const IpAddress& target,
                        const Mac* known) {
    if (target.family == Family::ipv4) {
        return make_arp(link, known != nullptr ? *known : kBroadcastMac, {1, source, {}, target});
    }
    const IpAddress group = solicited_node_address(target);
    return make_discovery(link,
                          known != nullptr ? *known : multicast_mac(group),
                          {.type = kSolicitation,
                           .flags = 0,
                           .source = source,
                           .destination = known != nullptr ? target : group,
                           .target = target,
                           .with_link_address = !is_zero(source)});
}

FrameBytes make_reply(const LinkSide& link, const IpAddress& own, const NeighbourMessage& request) {
    const Mac to = request.link_address.value_or(request.frame_source);
    if (own.family == Family::ipv4) {
        return make_arp(link, to, {2, own, to, request.source});
    }
    // A host that checks for duplicates has no address yet, so the answer goes to all nodes (RFC
    // 4861, 7.2.4).
    const bool nobody = is_zero(request.source);
    return make_discovery(
        link,
        nobody ? multicast_mac(kAllNodes) : to,
        {.type = kAdvertisement,
         .flags = static_cast<std::uint8_t>(kFlagOverride | (nobody ? 0 : kFlagSolicited)),
         .source = own,
         .destination = nobody ? kAllNodes : request.source,
         .target = own});
}

FrameBytes make_announcement(const LinkSide& link, const IpAddress& own) {
    if (own.family == Family::ipv4) {
        return make_arp(link, kBroadcastMac, {1, own, {}, own});
    }
    return make_discovery(link,
                          multicast_mac(kAllNodes),
                          {.type = kAdvertisement,
                           .flags = kFlagOverride,
                           .source = own,
                           .destination = kAllNodes,
                           .target = own});
}

FrameBytes make_group_report(const LinkSide& link, const IpAddress& source, const IpAddress& own) {
    // Hop-by-hop options: ICMPv6 follows, 8 bytes; router alert for MLD (RFC 2711); padding.
    constexpr std::array<std::uint8_t, 8> kRouterAlert = {kProtocolIcmpv6, 0, 5, 2, 0, 0, 1, 0};
    constexpr std::uint8_t kHopLimit = 1;
    const IpAddress group = own.bytes[0] == 0xff ? own : solicited_node_address(own);
    const std::size_t bytes = kDiscoveryBytes;  // a report has the same length
    FrameBuilder frame(
        link, multicast_mac(group), kTypeIpv6, kIpv6Bytes + kRouterAlert.size() + bytes);
    put_ipv6(frame, source, group, kRouterAlert.size() + bytes, kProtocolHopByHop, kHopLimit);
    frame.put(kRouterAlert);
    const std::size_t start = frame.size();
    frame.put_u8(kListenerReport);
    frame.put_zeros(7);
    frame.put(as_bytes(group));
    frame.checksum(start, start + 2, pseudo_sum6(source, group, bytes));
    return frame.finish();
}

FrameBytes make_echo_reply(const LinkSide& link, const NeighbourMessage& request) {
    const bool ipv4 = request.family == Family::ipv4;
    const std::size_t bytes = request.icmp.size();
    FrameBuilder frame(link,
                       request.frame_source,
                       ipv4 ? kTypeIpv4 : kTypeIpv6,
                       bytes + (ipv4 ? kIpv4BytesMin : kIpv6Bytes));
    if (ipv4) {
        put_ipv4(frame, request.target, request.source, bytes, kProtocolIcmp);
    } else {
        put_ipv6(frame, request.target, request.source, bytes, kProtocolIcmpv6);
    }
    const std::size_t start = frame.size();
    frame.put_u8(ipv4 ? 0 : kEchoReply6);
    frame.put_zeros(3);
    frame.put(request.icmp.subspan(4));
    frame.checksum(start, start + 2, ipv4 ? 0 : pseudo_sum6(request.target, request.source, bytes));
    return frame.finish();
}

}  // namespace posthaste::controlplane
