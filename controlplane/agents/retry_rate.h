// SPDX-License-Identifier: BSD-3-Clause
// RetryRate: the rate at which refused agents are invited back. It follows the rate at which the
// router completes requests while it has a backlog, whichever resource limits that. Control thread
// only; a state machine.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace posthaste::controlplane {

class RetryRate {
  public:
    static constexpr std::uint64_t kPeriodMs = 50;
    static constexpr std::uint32_t kPerSecondMin = 500;
    static constexpr std::uint64_t kMemoryMs = 20'000;  // the longest retry time

    // The configured limit of requests, which the rate never exceeds.
    void set_limit(std::uint32_t per_second) noexcept { limit_ = per_second; }

    // A request was refused because a queue was full.
    void note_backlog() noexcept { has_backlog_ = true; }

    // `completed`: the registrations and deregistrations since the start.
    void update(std::uint64_t completed, std::uint64_t now_ms) noexcept {
        if (now_ms < began_ms_ + kPeriodMs) {
            return;
        }
        // Inviting only as many as were served would never find out that more could be.
        const std::uint64_t invited = 1'500 * (completed - std::exchange(completed_, completed)) /
                                      (now_ms - std::exchange(began_ms_, now_ms));
        if (std::exchange(has_backlog_, false)) {
            // The backlog may have lasted for only a part of the period, so the rate falls in
            // steps.
            estimate_ = std::max<std::uint64_t>({invited, per_second() * 3ULL / 4, kPerSecondMin});
            measured_ms_ = now_ms;
        } else {
            estimate_ =
                now_ms < measured_ms_ + kMemoryMs ? std::max(estimate_, invited) : UINT64_MAX;
        }
    }

    [[nodiscard]] std::uint32_t per_second() const noexcept {
        return static_cast<std::uint32_t>(std::min<std::uint64_t>(estimate_, limit_));
    }

  private:
    std::uint32_t limit_ = UINT32_MAX;
    std::uint64_t estimate_ = UINT64_MAX;  // per second; the maximum: there was no recent backlog
    std::uint64_t began_ms_ = 0;           // of the period
    std::uint64_t completed_ = 0;          // before the period
    std::uint64_t measured_ms_ = 0;
    bool has_backlog_ = false;  // in the period
};

}  // namespace posthaste::controlplane
