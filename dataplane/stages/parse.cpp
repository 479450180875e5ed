// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/parse.h"

#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::FrameKind;
using routing::FrameView;

namespace {

// For a datagram of which only the start has come: the longest one that would have come whole. A
// first fragment is as long as the narrowest link on its way allows, less a rounding to 8 bytes and
// IPv6's fragment header.
std::uint16_t bytes_max_from(const FrameView& view, const PortView& port) noexcept {
    constexpr std::uint32_t kBytesMin = 548;  // of the least MTU of a port
    const std::uint32_t of_port = port.mtu - routing::ip_udp_bytes(view.family);
    const std::uint32_t came = std::uint32_t{view.header_bytes} + view.payload_bytes;
    const std::uint32_t slack = view.family == routing::Family::ipv6 ? 15 : 7;
    return static_cast<std::uint16_t>(came >= kBytesMin && came + slack < of_port ? came : of_port);
}

// For a frame of FrameKind::neighbour. ARP has no family.
PuntClass neighbour_class(const std::uint8_t* frame, const FrameView& view) noexcept {
    constexpr std::uint8_t kProtocolVrrp = 112;
    const std::size_t protocol = view.l3 + (view.family == routing::Family::ipv4 ? 9U : 6U);
    return view.family != routing::Family::none && frame[protocol] == kProtocolVrrp
               ? PuntClass::vrrp
               : PuntClass::neighbour;
}

}  // namespace

void parse(Burst& burst, const PortView& port) noexcept {
    for (const unsigned lane : burst.live) {
        rte_mbuf* const frame = burst.frame[lane];
        FrameView& view = burst.view[lane];
        const routing::ParseResult result = routing::parse_frame(
            first_segment(frame), frame->pkt_len, port.rules, hint_of(*frame), view);
        if (result.checksum_pending && udp_checksum_over_chain(frame, view) != 0) [[unlikely]] {
            view.message = 0;  // damaged: the source id is unreliable, so no error is sent
            burst.slow_reason[lane] = SlowReason::invalid;
            burst.drop(lane, Drop::bad_checksum);
            continue;
        }
        if (result.drop != Drop::none) [[unlikely]] {
            burst.bytes_max[lane] = bytes_max_from(view, port);
            burst.slow_reason[lane] = SlowReason::invalid;
            burst.drop(lane, result.drop);
            continue;
        }
        if (result.checksum_partial) {
            write_udp_checksum(frame, view);
        }
        if (view.kind != FrameKind::message && view.kind != FrameKind::heartbeat &&
            view.kind != FrameKind::detour) {
            burst.slow_reason[lane] = SlowReason::control;
        }
        switch (view.kind) {
            case FrameKind::message:
                break;
            case FrameKind::heartbeat:
                burst.heartbeats.set(lane);
                break;
            case FrameKind::control:
                burst.punt(lane, PuntClass::registration);
                break;
            case FrameKind::neighbour:
                burst.punt(lane, neighbour_class(first_segment(frame).data(), view));
                break;
            case FrameKind::path_test:
                burst.path_tests.set(lane);
                break;
            case FrameKind::detour:
                burst.detours.set(lane);
                break;
            case FrameKind::path_reply:
                burst.punt(lane, PuntClass::path_reply);
                break;
        }
    }
}

}  // namespace posthaste::dataplane
