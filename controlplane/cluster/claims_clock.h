// SPDX-License-Identifier: BSD-3-Clause
// ClaimsClock: the clock that tells which of two sessions began later. All routers compare its
// times, so it follows the wall clock.
//
// Timers use it, too. So it never goes back, but runs a sixteenth faster or slower until the two
// agree again. It leaps only if the machine started without the date, or has slept.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::controlplane {

class ClaimsClock {
  public:
    // `ahead_ms`: wall clock minus the router's own clock, both read at the same instant.
    explicit ClaimsClock(std::uint64_t ahead_ms) noexcept : ahead_ms_(ahead_ms), goal_(ahead_ms) {}

    // The same difference, read again.
    void follow(std::uint64_t ahead_ms) noexcept { goal_ = ahead_ms; }

    // After follow(). `slept_ms`: all the time for which the machine has slept since its start.
    // The router's own clock stands still in some kinds of sleep.
    void note_sleep(std::uint64_t slept_ms) noexcept {
        if (slept_ms > slept_ms_) {
            ahead_ms_ = std::clamp(goal_, ahead_ms_, ahead_ms_ + slept_ms - slept_ms_);
            slept_ms_ = slept_ms;
        }
    }

    // The time at the instant `now_ms` of the router's own clock.
    [[nodiscard]] std::uint64_t ms(std::uint64_t now_ms) noexcept {
        if (now_ms >= adjusted_ms_ + kSlower) {
            adjust((now_ms - adjusted_ms_) / kSlower);
        }
        return now_ms + ahead_ms_;
    }

  private:
    static constexpr std::uint64_t kSlower = 16;
    static constexpr std::uint64_t kNoDate = 1'600'000'000'000;  // before September 2020

    void adjust(std::uint64_t step_max) noexcept {
        adjusted_ms_ += step_max * kSlower;
        if (ahead_ms_ < kNoDate && goal_ > kNoDate) {
            ahead_ms_ = goal_;
            return;
        }
        const auto most = static_cast<std::int64_t>(step_max);
        const auto lag = static_cast<std::int64_t>(goal_ - ahead_ms_);
        ahead_ms_ += static_cast<std::uint64_t>(std::clamp(lag, -most, most));
    }

    std::uint64_t ahead_ms_;
    std::uint64_t goal_;
    std::uint64_t adjusted_ms_ = 0;
    std::uint64_t slept_ms_ = 0;
};

}  // namespace posthaste::controlplane
