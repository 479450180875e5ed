// SPDX-License-Identifier: BSD-3-Clause
// RateBucket: a token bucket for one second's worth, which any thread may use.
//
// It stores only the time at which it is full again (the generic cell rate algorithm, ITU-T I.371).
// A frame passes while the bucket is not empty, whatever it costs; the rest is a debt. So small
// frames cannot starve a large one, and no frame is too large for a limit.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

namespace posthaste::routing {

// Time since the start of the program. It lasts for 34 years.
using RateTicks = std::uint64_t;
inline constexpr RateTicks kRateTicksPerMs = RateTicks{1} << 24;
inline constexpr RateTicks kRateBurst = 1'000 * kRateTicksPerMs;

// The time that one message or byte takes. `per_second` must not be 0.
[[nodiscard]] constexpr double rate_ticks_each(std::uint64_t per_second) noexcept {
    return static_cast<double>(kRateBurst) / static_cast<double>(per_second);
}

[[nodiscard]] constexpr RateTicks rate_cost(std::uint32_t count, double ticks_each) noexcept {
    return static_cast<RateTicks>(count * ticks_each) + 1;
}

class RateBucket {
  public:
    // The time until a frame may pass. 0: now.
    [[nodiscard]] RateTicks wait(RateTicks now) const noexcept {
        return std::max(full_at() + 1, now + kRateBurst) - (now + kRateBurst);
    }

    void take(std::uint32_t count, double ticks_each, RateTicks now) noexcept {
        charge(rate_cost(count, ticks_each), now);
    }

    void charge(RateTicks cost, RateTicks now) noexcept {
        RateTicks seen = full_at();
        while (!full_at_.compare_exchange_weak(
            seen, std::max(seen, now) + cost, std::memory_order_relaxed)) {
        }
    }

    // A bucket in debt is then just empty.
    void forgive(RateTicks now) noexcept {
        if (wait(now) != 0) {
            set_full_at(now + kRateBurst);
        }
    }

    [[nodiscard]] RateTicks full_at() const noexcept {
        return full_at_.load(std::memory_order_relaxed);
    }

    void set_full_at(RateTicks at) noexcept { full_at_.store(at, std::memory_order_relaxed); }

  private:
    std::atomic<RateTicks> full_at_{0};
};

// Tokens that one worker has taken in advance from a bucket that all workers use.
//
// A batch is a span of time, so the bucket is written about 64,000 times a second at most, and
// 64 workers together hold at most 0.1% of it. A frame that costs more is charged exactly.
class TokenBatch {
  public:
    static constexpr RateTicks kTicks = kRateTicksPerMs / 64;

    [[nodiscard]] RateTicks wait(const RateBucket& bucket,
                                 RateTicks cost,
                                 RateTicks now) const noexcept {
        return cost <= left_ ? 0 : bucket.wait(now);
    }

    void charge(RateBucket& bucket, RateTicks cost, RateTicks now) noexcept {
        if (cost > left_) {
            const RateTicks taken = std::max(cost - left_, kTicks);
            bucket.charge(taken, now);
            left_ += taken;
        }
        left_ -= cost;
    }

  private:
    RateTicks left_ = 0;
};

}  // namespace posthaste::routing
