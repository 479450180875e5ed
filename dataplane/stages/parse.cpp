// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/parse.h"

#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::FrameKind;
using routing::FrameView;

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
            burst.egress[lane] = burst.ingress;  // for too_large, the error names this port's MTU
            burst.slow_reason[lane] = SlowReason::invalid;
            burst.drop(lane, result.drop);
            continue;
        }
        if (result.checksum_partial) {
            write_udp_checksum(frame, view);
        }
        if (view.kind != FrameKind::message && view.kind != FrameKind::heartbeat) {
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
                burst.punt(lane, PuntClass::neighbour);
                break;
            case FrameKind::path_test:
                burst.path_tests.set(lane);
                break;
            case FrameKind::path_reply:
                burst.punt(lane, PuntClass::path_reply);
                break;
        }
    }
}

}  // namespace posthaste::dataplane
