// SPDX-License-Identifier: BSD-3-Clause
// RetrySchedule: gives each request that is turned away its own time to come back, so that a herd
// returns at the rate at which it can be served. Any thread may use it.
//
// Time is as for TimedValue.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "routing/base/timed_value.h"

namespace posthaste::routing {

class RetrySchedule {
  public:
    static constexpr std::uint32_t kWaitMinMs = 50;
    static constexpr std::uint32_t kWaitMaxMs = 20'000;

    // The wait in milliseconds for one more request, if `per_second` of them can be served.
    // nullopt: all times up to kWaitMaxMs are given out. That also limits the rate of answers.
    [[nodiscard]] std::optional<std::uint32_t> take(std::uint32_t now_ms,
                                                    std::uint32_t per_second) noexcept {
        const std::uint64_t step_ns = 1'000 * kMsNs / std::max(per_second, 1U);
        for (;;) {
            const TimedValue::Reading seen = ahead_ns_.read(now_ms);
            const std::uint64_t ahead_ns =
                seen.value - std::min(seen.value, seen.elapsed_ms * kMsNs);
            const bool is_full = wait_ms_of(ahead_ns) >= kWaitMaxMs;
            if (ahead_ns_.replace(seen, is_full ? ahead_ns : ahead_ns + step_ns)) {
                return is_full ? std::nullopt : std::optional(wait_ms_of(ahead_ns));
            }
        }
    }

    // From the last take() until all who were given a time have come back.
    [[nodiscard]] std::uint32_t wait_ms() const noexcept {
        return wait_ms_of(ahead_ns_.read(0).value);
    }

  private:
    static constexpr std::uint64_t kMsNs = 1'000'000;
    static_assert((kWaitMaxMs + 1'000) * kMsNs <= TimedValue::kValueMax);

    [[nodiscard]] static std::uint32_t wait_ms_of(std::uint64_t ahead_ns) noexcept {
        return kWaitMinMs + static_cast<std::uint32_t>(ahead_ns / kMsNs);
    }

    TimedValue ahead_ns_;
};

}  // namespace posthaste::routing
