// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/tx_watchdog.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <utility>

namespace posthaste::dataplane {

namespace {

// The most time that one tick may add to the timers. Any excess means that this worker was paused,
// not that the queue was blocked.
constexpr std::uint32_t kTickMsMax = 50;

// Offers the backlog's frames to the driver one by one. If the driver accepts a frame, earlier
// frames that it still refuses are dropped. Returns the number dropped. After two refusals in a row
// only shorter frames are offered, so a full ring costs few calls.
std::uint32_t send_past_refused(TxBacklog& backlog,
                                std::uint16_t ethdev,
                                std::uint16_t queue,
                                PortCounters& counters) noexcept {
    const auto offer = [&](rte_mbuf* frame) {
        const std::uint32_t bytes = frame->pkt_len;
        if (rte_eth_tx_burst(ethdev, queue, &frame, 1) == 0) {
            return false;
        }
        counters.transmitted.add(1);
        counters.transmitted_bytes.add(bytes);
        return true;
    };
    std::uint32_t dropped = 0;
    std::uint32_t shortest = UINT32_MAX;
    for (std::uint32_t skipped = 0; skipped < backlog.size();) {
        const std::uint32_t bytes = backlog.at(skipped)->pkt_len;
        if ((skipped > 1 && bytes >= shortest) || !offer(backlog.at(skipped))) {
            shortest = std::min(shortest, bytes);
            ++skipped;
            continue;
        }
        // Retry the skipped frames: they may be valid, and the ring may just have gained room.
        for (std::uint32_t i = 0; i < skipped; ++i) {
            if (!offer(backlog.at(i))) {
                rte_pktmbuf_free(backlog.at(i));
                ++dropped;
            }
        }
        backlog.pop(std::exchange(skipped, 0) + 1);
        shortest = UINT32_MAX;
        if (dropped == 0) {
            break;  // no frame was at fault: the transmit ring had merely been full
        }
    }
    counters.tx_refused.add(dropped);
    counters.tx_discarded.add(dropped);
    counters.backlog.set(backlog.size());
    return dropped;
}

}  // namespace

void TxWatchdog::tick(TxBacklog& backlog,
                      const TxQueue& to,
                      const PortView& port,
                      PortCounters& counters,
                      std::uint32_t now_ms) noexcept {
    const std::uint32_t passed_ms =
        std::min(now_ms - std::exchange(ticked_ms_, now_ms), kTickMsMax);
    eager_ms_ -= std::min(eager_ms_, passed_ms);
    const std::uint64_t transmitted = counters.transmitted.read();
    const bool has_moved = std::exchange(transmitted_, transmitted) != transmitted;
    if (has_moved || backlog.size() == 0 || !port.up || to.ring_to_use(port) != nullptr) {
        blocked_ms_ = 0;
        return;
    }
    blocked_ms_ += passed_ms;
    const bool is_probe_due = eager_ms_ > 0 || blocked_ms_ % kProbeMs < passed_ms;
    if (is_probe_due && send_past_refused(backlog, port.ethdev, to.queue, counters) > 0) {
        eager_ms_ = kEagerMs;
    }
    if (blocked_ms_ >= kFlushMs && counters.transmitted.read() == transmitted) {
        counters.tx_flushed.add(discard(backlog, counters));
        blocked_ms_ = 0;
    }
}

}  // namespace posthaste::dataplane
