// SPDX-License-Identifier: BSD-3-Clause
// TxWatchdog: unblocks one worker's transmit backlog for one port. Runs on the lcore.
//
// rte_eth_tx_burst() does not say whether its ring is full or it refuses the first frame. If the
// driver accepts a later frame, the ring had room, so frames that it still refuses are dropped. If
// it accepts nothing for a second, the whole backlog is dropped.
#pragma once

#include <cstdint>

#include "dataplane/stages/transmit.h"

namespace posthaste::dataplane {

class alignas(64) TxWatchdog {
  public:
    static constexpr std::uint32_t kProbeMs = 100;
    static constexpr std::uint32_t kFlushMs = 1'000;
    static constexpr std::uint32_t kEagerMs = 5'000;

    // Call it once per millisecond, between bursts.
    void tick(TxBacklog& backlog,
              const TxQueue& to,
              const PortView& port,
              PortCounters& counters,
              std::uint32_t now_ms) noexcept;

  private:
    std::uint64_t transmitted_ = 0;  // PortCounters::transmitted at the last tick()
    std::uint32_t ticked_ms_ = 0;
    std::uint32_t blocked_ms_ = 0;
    // Time left during which every tick probes for frames that the driver refuses. After one
    // refused frame, more are likely.
    std::uint32_t eager_ms_ = 0;
};

}  // namespace posthaste::dataplane
