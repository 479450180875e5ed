// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/shed.h"

#include <rte_mbuf.h>

#include "dataplane/stages/segments.h"
#include "routing/base/check.h"

namespace posthaste::dataplane {

bool shed_in_bulk(std::span<rte_mbuf* const> frames,
                  std::uint16_t port,
                  bool may_answer,
                  WorkerCounters& worker) noexcept {
    rte_mempool* const pool = frames.front()->pool;
    std::uint32_t bytes = 0;
    unsigned asking = 0;
    bool all_plain = true;  // all are direct, single-segment mbufs from one pool
    for (const rte_mbuf* const frame : frames) {
        DCHECK(rte_mbuf_refcnt_read(frame) == 1);
        bytes += frame->pkt_len;
        asking += asks_for_error(*frame) ? 1 : 0;
        if (frame->nb_segs != 1 || frame->pool != pool || !RTE_MBUF_DIRECT(frame)) [[unlikely]] {
            all_plain = false;
        }
    }
    if (may_answer && asking != 0) {
        return false;
    }
    const auto count = static_cast<unsigned>(frames.size());
    PortCounters& counters = worker.port[port];
    counters.received.add(count);
    counters.received_bytes.add(bytes);
    worker.fast_path[port].left[static_cast<std::size_t>(SlowReason::shed)].add(count);
    counters.dropped.add(count);
    counters.answers_suppressed.add(asking);
    counters.drops[static_cast<std::size_t>(routing::Drop::shed)].add(count);
    if (all_plain) {
        rte_mempool_put_bulk(pool, reinterpret_cast<void* const*>(frames.data()), count);
    } else {
        rte_pktmbuf_free_bulk(const_cast<rte_mbuf**>(frames.data()), count);
    }
    return true;
}

void shed(Burst& burst, const PortView& port, routing::FairRate& errors) noexcept {
    std::uint32_t answers = errors.left_for(routing::kShedFrames, burst.now_ms);
    for (const unsigned lane : burst.live) {
        rte_mbuf* const frame = burst.frame[lane];
        routing::FrameView& view = burst.view[lane];
        view = {};
        burst.reason[lane] = routing::Drop::shed;
        burst.slow_reason[lane] = SlowReason::shed;
        // The frame was classified as a message, but check again: a process that shares the
        // buffer's memory may have changed it since.
        const routing::WireHeader* const header = apparent_message(*frame);
        if (header == nullptr || !wants_error(*header)) {
            continue;
        }
        if (answers == 0) {
            burst.answer_refused.set(lane);
            continue;
        }
        --answers;
        const routing::ParseResult parsed = routing::parse_frame(
            first_segment(frame), frame->pkt_len, port.rules, hint_of(*frame), view);
        if (parsed.drop != routing::Drop::none ||
            (parsed.checksum_pending && udp_checksum_over_chain(frame, view) != 0)) {
            view.message = 0;
        }
    }
    burst.dropped |= burst.live;
    burst.live = LaneMask();
}

}  // namespace posthaste::dataplane
