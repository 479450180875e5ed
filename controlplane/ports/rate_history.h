// SPDX-License-Identifier: BSD-3-Clause
// RateHistory: the frame counters of all ports together, for the last half hour. Pure.
//
// It keeps every sample of the last two minutes, and one for each ten seconds before that. With a
// sample a second these are about 290.
#pragma once

#include <cstdint>
#include <deque>

#include "controlplane/ports/rates.h"

namespace posthaste::controlplane {

class RateHistory {
  public:
    static constexpr std::uint64_t kRecentMs = 120'000;
    static constexpr std::uint64_t kOldStepMs = 10'000;
    static constexpr std::uint64_t kKeptMs = 1'800'000;

    void add(const RateSample& sample);

    // The answer of PortCommands::show_rate_history().
    [[nodiscard]] Json rows(std::uint64_t now_ms) const;

  private:
    struct Sums {
        std::uint64_t at_ms = 0;
        std::uint64_t received = 0;
        std::uint64_t transmitted = 0;
        std::uint64_t dropped = 0;
    };

    // The oldest first.
    std::deque<Sums> old_;
    std::deque<Sums> recent_;
};

}  // namespace posthaste::controlplane
