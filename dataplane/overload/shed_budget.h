// SPDX-License-Identifier: BSD-3-Clause
// ShedBudget: limits the share of a worker's time that shedding takes. Without a limit, a flood
// could keep a worker shedding and never forwarding. Beyond the limit, frames are lost in the full
// ring, whatever their priority. Times are TSC cycles. Owned by one worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class ShedBudget {
  public:
    static constexpr std::int64_t kShare = 16;    // one part in so many
    static constexpr std::int64_t kSavedMs = 20;  // of shedding, for short floods

    explicit ShedBudget(std::uint64_t cycles_per_ms) noexcept
        : most_(static_cast<std::int64_t>(cycles_per_ms) * kSavedMs * kShare) {}

    [[nodiscard]] bool allows(std::uint64_t tsc) noexcept {
        const auto elapsed = std::min(tsc - last_tsc_, static_cast<std::uint64_t>(most_));
        left_ = std::min(left_ + static_cast<std::int64_t>(elapsed), most_);
        last_tsc_ = tsc;
        return left_ > 0;
    }

    // Shedding has gone on from the last call of allows() until now.
    void spend(std::uint64_t tsc) noexcept {
        // A worker that lost its CPU meanwhile has not spent that time.
        left_ -= std::min(static_cast<std::int64_t>(tsc - last_tsc_) * kShare, most_ / 64);
    }

  private:
    // Both in cycles of the worker's whole time.
    std::int64_t most_;
    std::int64_t left_ = 0;
    std::uint64_t last_tsc_ = 0;
};

}  // namespace posthaste::dataplane
