// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/rewrite.h"

#include <algorithm>
#include <bit>
#include <span>

#include "dataplane/stages/segments.h"
#include "routing/base/check.h"
#include "routing/frame/plain_frame.h"
#include "routing/frame/plain_ipv6.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::Endpoint;
using routing::Family;

namespace {

constexpr std::uint32_t kUdpBytes = 8;

routing::Hop hop_to(const Endpoint& endpoint, const routing::PortRules& rules) noexcept {
    routing::Hop hop;
    hop.source_mac = rules.mac;
    hop.vlan = rules.vlan;
    hop.destination_mac = endpoint.mac;
    hop.destination_ip = endpoint.ip;
    hop.udp_port = endpoint.udp_port;
    hop.udp_source = rules.udp_source();
    return hop;
}

// The next hop, without its source IP address. If there is an adjacency, it gives the MAC address,
// and for routers the IP address and UDP port too.
routing::Hop hop_of(const Burst& burst, unsigned lane, const ForwardingState& forwarding) noexcept {
    const Endpoint& endpoint = burst.dst_route[lane]->endpoint;
    const bool local = burst.dst_route[lane]->kind == routing::RouteKind::local;
    const routing::PortRules& rules = forwarding.ports[burst.egress[lane]].rules;
    routing::Hop hop = hop_to(endpoint, rules);
    if (burst.adjacency[lane] != routing::kNoAdjacency) {
        const Adjacency& adjacency = forwarding.adjacencies[burst.adjacency[lane]];
        hop.destination_mac = adjacency.mac;
        if (!local) {
            hop.destination_ip = adjacency.ip;
            hop.udp_port = adjacency.udp_port;
        }
    }
    return hop;
}

unsigned common_bits(const routing::IpAddress& a, const routing::IpAddress& b) noexcept {
    const auto [at, other] = std::ranges::mismatch(a.bytes, b.bytes);
    const auto bytes = static_cast<unsigned>(at - a.bytes.begin());
    return at == a.bytes.end() ? 8 * bytes
                               : 8 * bytes + static_cast<unsigned>(std::countl_zero(
                                                 static_cast<std::uint8_t>(*at ^ *other)));
}

// Sets the source address. So agents get messages from the address that they registered with:
// - the address that the port shares with other routers, unless the agent is `at_own_address`;
// - otherwise the port's address with the longest common prefix with the destination (RFC 6724,
//   rule 8).
// False: the port has no address of that family.
bool set_source(routing::Hop& hop, const routing::PortRules& rules, bool at_own_address) noexcept {
    const bool ipv6 = hop.destination_ip.family == Family::ipv6;
    if (!ipv6 && !rules.shared_ip.is_none() && !at_own_address) {
        hop.source_mac = rules.ipv4_mac();
        hop.source_ip = rules.shared_ip;
        return true;
    }
    const std::size_t shared = rules.shared_mac.is_zero() ? 0 : 1;  // the first of `ipv4`
    const auto own = ipv6 ? std::span(rules.ipv6).first(rules.ipv6_count)
                          : std::span(rules.ipv4).first(rules.ipv4_count).subspan(shared);
    if (own.empty()) {
        return false;
    }
    hop.source_ip = own.front();
    if (own.size() > 1) [[unlikely]] {
        hop.source_ip = *std::ranges::max_element(own, {}, [&hop](const routing::IpAddress& ip) {
            return common_bits(ip, hop.destination_ip);
        });
    }
    return true;
}

Drop rewrite_lane(Burst& burst, unsigned lane, const ForwardingState& forwarding) noexcept {
    rte_mbuf* const frame = burst.frame[lane];
    const routing::FrameView& view = burst.view[lane];
    const PortView& port = forwarding.ports[burst.egress[lane]];
    DCHECK(rte_mbuf_refcnt_read(frame) == 1);

    routing::Hop hop = hop_of(burst, lane, forwarding);
    if (!set_source(hop, port.rules, burst.dst_route[lane]->endpoint.at_own_address)) {
        return Drop::no_source_address;
    }
    const std::uint32_t message_bytes = std::uint32_t{view.header_bytes} + view.payload_bytes;
    const bool ipv6 = hop.destination_ip.family == Family::ipv6;
    if ((ipv6 ? 40U : 20U) + kUdpBytes + message_bytes > port.mtu) {
        return Drop::too_large;
    }
    if (ipv6 && hop.vlan == 0 && routing::is_plain_ipv6(view) && frame->nb_segs == 1) {
        shorten(burst, lane, routing::frame_end(view));
        routing::rewrite_plain_ipv6(bytes_of(frame), hop, burst.flags[lane]);
        return Drop::none;
    }
    const auto outer =
        static_cast<std::uint16_t>(routing::outer_bytes(hop.destination_ip.family, hop.vlan != 0));
    if (outer > view.message + rte_pktmbuf_headroom(frame)) {
        return Drop::no_headroom;
    }

    routing::OldOuter old = routing::read_outer(bytes_of(frame), view);
    if (old.checksum == 0 && ipv6 && frame->nb_segs > 1) [[unlikely]] {
        // The frame has no UDP checksum, but IPv6 requires one. rewrite_frame() sees only the first
        // segment of a chain. So the checksum is computed here for the old headers, and updated
        // with them.
        write_udp_checksum(frame, view);
        old = routing::read_outer(bytes_of(frame), view);
    }
    const routing::WireHeader& header = header_of(bytes_of(frame), view);
    DCHECK(header.hop_limit > 0);
    const routing::HeaderChange change{
        static_cast<std::uint8_t>(header.hop_limit - 1), burst.flags[lane], header.lifetime_ms};
    shorten(burst, lane, routing::frame_end(view));
    if (outer > view.message) {
        rte_pktmbuf_prepend(frame, static_cast<std::uint16_t>(outer - view.message));
    } else {
        rte_pktmbuf_adj(frame, static_cast<std::uint16_t>(view.message - outer));
    }
    const bool written = routing::rewrite_frame(bytes_of(frame),
                                                first_segment(frame).subspan(outer),
                                                static_cast<std::uint16_t>(message_bytes),
                                                old,
                                                hop,
                                                change);
    CHECK(written);
    return Drop::none;
}

// The egress port of consecutive lanes, and the header fields that it gives plain frames.
struct Egress {
    std::uint16_t index = 0xffff;  // none yet
    bool plain = false;            // plain frames can leave here: no VLAN, one IPv4 address
    std::uint32_t mtu = 0;
    routing::PlainSource source;

    void turn_to(std::uint16_t port, const ForwardingState& forwarding) noexcept {
        const PortView& view = forwarding.ports[port];
        index = port;
        plain = view.rules.vlan == 0 && view.rules.has_one_ipv4_source();
        mtu = view.mtu;
        source = routing::PlainSource(
            view.rules.ipv4_mac(), view.rules.ipv4_source(), view.rules.udp_source());
    }
};

// Sets the addresses of the next hop. False: it is reached over IPv6, or from another address than
// plain frames.
bool set_target(const Burst& burst,
                unsigned lane,
                const ForwardingState& forwarding,
                routing::PlainTarget& target) noexcept {
    if (const routing::NextHop& to = burst.dst_nexthop[lane]; to.is_local()) [[likely]] {
        target = routing::PlainTarget::of(to);
        return true;
    }
    const Adjacency* const adjacency = burst.adjacency[lane] == routing::kNoAdjacency
                                           ? nullptr
                                           : &forwarding.adjacencies[burst.adjacency[lane]];
    if (burst.dst_nexthop[lane].is_remote() ||
        burst.dst_route[lane]->kind == routing::RouteKind::remote) {
        target = routing::PlainTarget::of(adjacency->ip, adjacency->mac, adjacency->udp_port);
        return adjacency->ip.family == Family::ipv4;
    }
    const Endpoint& endpoint = burst.dst_route[lane]->endpoint;
    target = routing::PlainTarget::of(
        endpoint.ip, adjacency != nullptr ? adjacency->mac : endpoint.mac, endpoint.udp_port);
    return endpoint.ip.family == Family::ipv4 && !endpoint.at_own_address;
}

// Rewrites a plain frame in place for a next hop over untagged IPv4. False: the frame is not plain
// or does not fit the MTU, and is unchanged.
bool rewrite_plain_lane(Burst& burst,
                        unsigned lane,
                        const ForwardingState& forwarding,
                        const Egress& egress) noexcept {
    rte_mbuf* const frame = burst.frame[lane];
    const routing::FrameView& view = burst.view[lane];
    const std::uint32_t end = routing::frame_end(view);
    routing::PlainTarget target;
    if (!egress.plain || !routing::is_plain(view) || frame->nb_segs != 1 ||
        end - view.l3 > egress.mtu || !set_target(burst, lane, forwarding, target)) [[unlikely]] {
        return false;
    }
    DCHECK(rte_mbuf_refcnt_read(frame) == 1);
    shorten(burst, lane, end);
    egress.source.rewrite(bytes_of(frame), target, burst.flags[lane]);
    return true;
}

}  // namespace

void rewrite(Burst& burst, const ForwardingState& forwarding) noexcept {
    LaneMask messages;
    LaneMask done;
    Egress egress;
    for (const unsigned lane : burst.live) {
        const routing::WireHeader& header = header_in(burst, lane);
        burst.performative[lane] = header.performative;
        if (header.type == static_cast<std::uint8_t>(routing::Type::message)) [[likely]] {
            messages.set(lane);
        }
        if (burst.egress[lane] != egress.index) [[unlikely]] {
            egress.turn_to(burst.egress[lane], forwarding);
        }
        if (rewrite_plain_lane(burst, lane, forwarding, egress)) [[likely]] {
            done.set(lane);
        } else if (const Drop why = rewrite_lane(burst, lane, forwarding); why != Drop::none) {
            burst.drop(lane, why);
        } else {
            done.set(lane);
        }
    }
    burst.messages |= messages & done;
    burst.finished |= done;
    burst.live = burst.live - done;
}

std::optional<routing::Hop> hop_to_agent(const PortView& port, const Endpoint& agent) noexcept {
    routing::Hop hop = hop_to(agent, port.rules);
    return set_source(hop, port.rules, agent.at_own_address) ? std::optional(hop) : std::nullopt;
}

}  // namespace posthaste::dataplane
