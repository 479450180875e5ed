// SPDX-License-Identifier: BSD-3-Clause
// RetrySchedule: gives each request that is turned away its own time to come back, so that a herd
// returns at the rate at which it can be served. Owned by one thread.
//
// Time is an argument: milliseconds modulo 2^32 that never go back.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace posthaste::routing {

class RetrySchedule {
  public:
    static constexpr std::uint32_t kWaitMinMs = 50;
    static constexpr std::uint32_t kWaitMaxMs = 20'000;

    // The wait in milliseconds for one more request, if `per_second` of them can be served.
    // nullopt: all times up to kWaitMaxMs are given out. That also limits the rate of answers.
    [[nodiscard]] std::optional<std::uint32_t> take(std::uint32_t now_ms,
                                                    std::uint32_t per_second) noexcept {
        const std::uint64_t passed_ns = (now_ms - std::exchange(last_ms_, now_ms)) * kMsNs;
        ahead_ns_ -= std::min(ahead_ns_, passed_ns);
        const std::uint32_t wait_ms = this->wait_ms();
        if (wait_ms >= kWaitMaxMs) {
            return std::nullopt;
        }
        ahead_ns_ += 1'000 * kMsNs / std::max(per_second, 1U);
        return wait_ms;
    }

    // From the last take() until all who were given a time have come back.
    [[nodiscard]] std::uint32_t wait_ms() const noexcept {
        return kWaitMinMs + static_cast<std::uint32_t>(ahead_ns_ / kMsNs);
    }

  private:
    static constexpr std::uint64_t kMsNs = 1'000'000;

    std::uint64_t ahead_ns_ = 0;
    std::uint32_t last_ms_ = 0;
};

}  // namespace posthaste::routing
