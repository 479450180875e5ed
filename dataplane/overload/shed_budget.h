// SPDX-License-Identifier: BSD-3-Clause
// ShedBudget: limits the share of a worker's time for shedding frames of the highest priority that
// is arriving. Such shedding makes room for no more important message, so it must not cost much
// throughput. Beyond the limit, frames are lost in the full ring. Times are TSC cycles. Owned by
// one worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class ShedBudget {
  public:
    static constexpr std::int64_t kShare = 16;    // shedding may use 1/kShare of the time
    static constexpr std::int64_t kSavedMs = 20;  // allowance of shedding time for short floods
    // Replaces kShare once a flood has used up the allowance. The ring then overflows anyway, and
    // shedding only serves to send error frames.
    static constexpr std::int64_t kShareInLongFlood = 256;
    static constexpr unsigned kErrorsPerPeriod = 32;  // error frames; the last burst may exceed it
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
    // frames, and `error_rate` alone would allow a second's worth at the start of an overload.
    [[nodiscard]] bool allows_errors(std::uint32_t now_ms) const noexcept {
        return now_ms / kErrorPeriodMs != period_ || errors_ < kErrorsPerPeriod;
    }

    void spend_errors(std::uint32_t now_ms, unsigned count) noexcept {
        errors_ = (now_ms / kErrorPeriodMs == period_ ? errors_ : 0) + count;
        period_ = now_ms / kErrorPeriodMs;
    }

  private:
    // Size and level of the token bucket, in elapsed cycles. A cycle of shedding costs kShare.
    std::int64_t most_;
    std::int64_t left_ = 0;
    std::uint64_t last_tsc_ = 0;
    bool in_long_flood_ = false;
    std::uint32_t errors_ = 0;  // error frames sent in period_
    std::uint32_t period_ = 0;
};

}  // namespace posthaste::dataplane
