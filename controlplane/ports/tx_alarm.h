// SPDX-License-Identifier: BSD-3-Clause
// TxAlarm: derives the health of a transmit queue from the counters of its worker. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/burst/counters.h"

namespace posthaste::controlplane {

class TxAlarm {
  public:
    // Call it once per second.
    void observe(const dataplane::PortCounters& counters) noexcept {
        stalled_s_ -= std::min(stalled_s_, 1U);
        refusing_s_ -= std::min(refusing_s_, 1U);
        if (has_risen(flushed_, counters.tx_flushed)) {
            stalled_s_ = kMemorySeconds;
        }
        if (has_risen(transmitted_, counters.transmitted)) {
            stalled_s_ = std::min(stalled_s_, kRecoverySeconds);
        }
        if (has_risen(refused_, counters.tx_refused)) {
            refusing_s_ = kMemorySeconds;
        }
    }

    [[nodiscard]] bool is_stalled() const noexcept { return stalled_s_ > 0; }

    [[nodiscard]] bool refuses_frames() const noexcept { return refusing_s_ > 0; }

  private:
    static constexpr unsigned kMemorySeconds = 60;
    static constexpr unsigned kRecoverySeconds = 3;  // longer than the time between two flushes

    static bool has_risen(std::uint64_t& last, const dataplane::Counter& counter) noexcept {
        const std::uint64_t now = counter.read();
        return std::exchange(last, now) != now;
    }

    std::uint64_t transmitted_ = 0;
    std::uint64_t flushed_ = 0;
    std::uint64_t refused_ = 0;
    unsigned stalled_s_ = 0;
    unsigned refusing_s_ = 0;
};

}  // namespace posthaste::controlplane
