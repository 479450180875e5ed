// SPDX-License-Identifier: BSD-3-Clause
// Rates: keeps the port and worker counters of the last minute, and computes rates. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "controlplane/command/protocol.h"
#include "routing/frame/drop.h"

namespace posthaste::controlplane {

struct PortTotals {
    std::uint64_t received = 0;
    std::uint64_t received_bytes = 0;
    std::uint64_t transmitted = 0;
    std::uint64_t transmitted_bytes = 0;
    std::array<std::uint64_t, routing::kDropCount> drops{};
    std::uint64_t missed = 0;  // by the device; it begins at 0 again when the device is opened anew
    std::uint64_t stuck = 0;   // PortStats::tx_stuck
};

struct WorkerRateTotals {
    std::uint64_t busy_cycles = 0;
    std::uint64_t total_cycles = 0;
    std::uint64_t received = 0;
    std::uint64_t transmitted = 0;
    std::uint64_t dropped = 0;
};

struct RateSample {
    std::uint64_t at_ms = 0;
    std::vector<PortTotals> ports;
    std::vector<WorkerRateTotals> workers{};
};

// Rounded up, so that only nothing is 0.
[[nodiscard]] std::uint64_t per_second(std::uint64_t count, std::uint64_t ms) noexcept;

class Rates {
  public:
    static constexpr unsigned kSecondsMax = 60;

    [[nodiscard]] bool wants_sample(std::uint64_t now_ms) const noexcept {
        return samples_.empty() || now_ms - samples_.back().at_ms >= 1'000;
    }

    void add(RateSample sample);

    // Of the last sample before which frames were missed or shed; 0: none.
    [[nodiscard]] std::uint64_t overloaded_ms() const noexcept { return overloaded_ms_; }

    // The answer of PortCommands::show_rates(), from the latest sample that is at least `seconds`
    // old, or else from the first one. `names` are those of the ports.
    [[nodiscard]] Json until(const RateSample& now,
                             unsigned seconds,
                             const std::vector<std::string>& names) const;

  private:
    std::uint64_t unread_ = 0;  // frames that were missed or shed
    std::uint64_t overloaded_ms_ = 0;
    std::deque<RateSample> samples_;  // oldest first
};

}  // namespace posthaste::controlplane
