// SPDX-License-Identifier: BSD-3-Clause
// Virtual time, its timers, and the chance of a run. Time passes only between two timers.
#pragma once

#include <sys/time.h>

#include <cstdint>
#include <functional>
#include <utility>

#include "tests/sim/dice.h"

namespace posthaste::sim {

using Time = std::uint64_t;  // nanoseconds of the monotonic clock

inline constexpr Time kMicrosecond = 1'000;
inline constexpr Time kMillisecond = 1'000'000;
inline constexpr Time kSecond = 1'000'000'000;
inline constexpr Time kNever = UINT64_MAX;
inline constexpr Time kWallAhead = 1'800'000'000 * kSecond;  // of the monotonic clock

[[nodiscard]] Time now() noexcept;
[[nodiscard]] timeval wall_time_of(Time time) noexcept;
[[nodiscard]] Dice& dice();

// Runs the timers up to `end`, or until one of them calls stop_clock().
void run_clock(Time end);
void stop_clock() noexcept;

// Timers for the same time run in the order in which they were set.
class Timer {
  public:
    explicit Timer(std::function<void()> action) : action_(std::move(action)) {}

    ~Timer() { set(kNever); }

    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;

    // kNever stops it.
    void set(Time at);
    // Keeps an earlier time.
    void set_at_latest(Time at);

  private:
    friend class TimerQueue;
    friend void run_clock(Time end);

    Time at_ = kNever;
    std::size_t index_ = 0;  // in the queue, while it is set
    std::function<void()> action_;
};

}  // namespace posthaste::sim
