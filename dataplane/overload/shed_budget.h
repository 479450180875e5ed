// SPDX-License-Identifier: BSD-3-Clause
// ShedBudget: limits the share of its time that a worker spends on shedding frames of the highest
// priority in the current traffic. Shedding those frames helps no more important message, so it
// must not cost much throughput. Once the budget is used up, the receive ring overflows and drops
// frames instead. Times are TSC cycles. Owned by one worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class ShedBudget {
  public:
    static constexpr std::int64_t kShare = 16;    // shedding may use 1/kShare of the time
    static constexpr std::int64_t kSavedMs = 20;  // unused shedding time saved up for short floods
    // Replaces kShare once a flood has used up the saved shedding time. The receive ring then
    // overflows anyway, and shedding only serves to send error frames.
    static constexpr std::int64_t kShareInLongFlood = 256;
    // Error frames for shed messages per kErrorPeriodMs. A period's last burst may exceed this.
    static constexpr unsigned kErrorsPerPeriod = 32;
    static constexpr std::uint32_t kErrorPeriodMs = 4;

    explicit ShedBudget(std::uint64_t cycles_per_ms, std::int64_t saved_ms = kSavedMs) noexcept
        : most_(static_cast<std::int64_t>(cycles_per_ms) * saved_ms * kShare) {}

    [[nodiscard]] bool allows(std::uint64_t tsc) noexcept {
        const auto elapsed = std::min(tsc - last_tsc_, static_cast<std::uint64_t>(most_));
        left_ = std::min(left_ + static_cast<std::int64_t>(elapsed), most_);
        last_tsc_ = tsc;
        in_long_flood_ = left_ <= (in_long_flood_ ? most_ / 16 : 0);
        return left_ > 0;
    }

    // Charges the time since the last call of allows() as shedding.
    void spend(std::uint64_t tsc) noexcept {
        const std::int64_t share = in_long_flood_ ? kShareInLongFlood : kShare;
        // The charge is capped, since the worker may have been preempted meanwhile.
        left_ -= std::min(static_cast<std::int64_t>(tsc - last_tsc_) * share, most_ / 64);
    }

    // Limits error frames to kErrorsPerPeriod. An error frame costs as much as several forwarded
    // frames, and the port's `error_rate` setting alone would allow a second's worth of them at the
    // start of an overload.
    [[nodiscard]] bool allows_errors(std::uint32_t now_ms) const noexcept {
        return now_ms / kErrorPeriodMs != period_ || errors_ < kErrorsPerPeriod;
    }

    void spend_errors(std::uint32_t now_ms, unsigned count) noexcept {
        errors_ = (now_ms / kErrorPeriodMs == period_ ? errors_ : 0) + count;
        period_ = now_ms / kErrorPeriodMs;
    }

  private:
    // Capacity (most_) and level (left_) of the token bucket. Each elapsed TSC cycle adds one
    // token, and each cycle spent on shedding costs kShare tokens, or kShareInLongFlood.
    std::int64_t most_;
    std::int64_t left_ = 0;
    std::uint64_t last_tsc_ = 0;
    bool in_long_flood_ = false;
    std::uint32_t errors_ = 0;  // error frames sent in period_
    std::uint32_t period_ = 0;
};

}  // namespace posthaste::dataplane
