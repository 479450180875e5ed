// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/rewrite.h"

#include <algorithm>
#include <bit>
#include <span>

#include "dataplane/stages/segments.h"
#include "routing/base/check.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::Endpoint;
using routing::Family;

namespace {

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

// Reads the Fib entry only if the next hop does not have the endpoint.
Endpoint endpoint_in(const Burst& burst, unsigned lane) noexcept {
    const routing::NextHop& hop = burst.dst_nexthop[lane];
    if (hop.is_local()) {
        return routing::endpoint_of(hop);
    }
    return hop.is_remote() ? Endpoint{} : burst.dst_route[lane]->endpoint;
}

// The next hop, without its source IP address. If there is an adjacency, it gives the MAC address,
// and for routers the IP address and UDP port too.
routing::Hop hop_of(const Burst& burst,
                    unsigned lane,
                    const Endpoint& endpoint,
                    const ForwardingState& forwarding) noexcept {
    const routing::PortRules& rules = forwarding.ports[burst.egress[lane]].rules;
    routing::Hop hop = hop_to(endpoint, rules);
    if (burst.adjacency[lane] != routing::kNoAdjacency) {
        const Adjacency& adjacency = forwarding.adjacencies[burst.adjacency[lane]];
        hop.destination_mac = adjacency.mac;
        if (burst.dst_nexthop[lane].is_remote() ||
            burst.dst_route[lane]->kind != routing::RouteKind::local) {
            hop.destination_ip = adjacency.ip;
            hop.udp_port = adjacency.udp_port;
            hop.udp_source = adjacency.udp_source;
        }
    }
    return hop;
}

// Sets the source address: the one that the agent sends to, if that is known, and otherwise the
// nearest one. False: the port has no address of that family.
bool set_source(routing::Hop& hop, const routing::PortRules& rules, std::uint8_t source) noexcept {
    if (const auto* const known = rules.source_address(hop.destination_ip.family, source)) {
        hop.source_mac = rules.mac_of(*known);
        hop.source_ip = *known;
        return true;
    }
    const auto own = rules.own_addresses(hop.destination_ip.family);
    if (own.empty()) {
        return false;
    }
    hop.source_ip = own[nearest_address(own, hop.destination_ip)];
    return true;
}

Drop rewrite_lane(Burst& burst, unsigned lane, const ForwardingState& forwarding) noexcept {
    rte_mbuf* const frame = burst.frame[lane];
    const routing::FrameView& view = burst.view[lane];
    const PortView& port = forwarding.ports[burst.egress[lane]];
    DCHECK(rte_mbuf_refcnt_read(frame) == 1);

    const Endpoint endpoint = endpoint_in(burst, lane);
    routing::Hop hop = hop_of(burst, lane, endpoint, forwarding);
    if (!set_source(hop, port.rules, endpoint.source)) {
        return Drop::no_source_address;
    }
    const std::uint32_t message_bytes = std::uint32_t{view.header_bytes} + view.payload_bytes;
    const bool ipv6 = hop.destination_ip.family == Family::ipv6;
    static constexpr Adjacency kDirect;
    const Adjacency& via = burst.adjacency[lane] == routing::kNoAdjacency
                               ? kDirect
                               : forwarding.adjacencies[burst.adjacency[lane]];
    std::uint32_t bytes_max = std::min<std::uint32_t>(
        port.mtu - routing::ip_udp_bytes(hop.destination_ip.family), via.bytes_max);
    if (!forwarding.host_mtus.empty()) [[unlikely]] {
        bytes_max =
            std::min(bytes_max, forwarding.bytes_max_to(burst.egress[lane], hop.destination_ip));
    }
    if (message_bytes > bytes_max) {
        burst.bytes_max[lane] = static_cast<std::uint16_t>(bytes_max);
        return Drop::too_large;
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
    if (via.detour != routing::kNoDetour) [[unlikely]] {
        routing::mark_for_detour(bytes_of(frame) + outer, via.detour);
    }
    return Drop::none;
}

}  // namespace

void rewrite(Burst& burst, const ForwardingState& forwarding) noexcept {
    LaneMask messages;
    LaneMask done;
    for (const unsigned lane : burst.live) {
        const routing::WireHeader& header = header_in(burst, lane);
        burst.performative[lane] = header.performative;
        if (header.type == static_cast<std::uint8_t>(routing::Type::message)) [[likely]] {
            messages.set(lane);
        }
        if (const Drop why = rewrite_lane(burst, lane, forwarding); why != Drop::none) {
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
    return set_source(hop, port.rules, agent.source) ? std::optional(hop) : std::nullopt;
}

}  // namespace posthaste::dataplane
