// SPDX-License-Identifier: BSD-3-Clause
// StallWatch: notices that a worker hangs, by its count of loops. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::controlplane {

class StallWatch {
  public:
    static constexpr std::uint64_t kIntervalMs = 100;  // between calls of observe()
    static constexpr std::uint64_t kStallMs = 1'500;   // an idle worker sleeps 50 ms at most

    // If much time has passed, the whole process or machine was paused. That time does not count.
    void observe(std::uint64_t loops, std::uint64_t passed_ms) noexcept {
        still_ms_ = loops == loops_ ? still_ms_ + std::min(passed_ms, 2 * kIntervalMs) : 0;
        loops_ = loops;
    }

    [[nodiscard]] bool is_stalled() const noexcept { return still_ms_ >= kStallMs; }

  private:
    std::uint64_t loops_ = 0;
    std::uint64_t still_ms_ = 0;
};

}  // namespace posthaste::controlplane
