// SPDX-License-Identifier: BSD-3-Clause
// CapabilityPace: how much work for provider sets the control thread may do now. Work is counted as
// in ProviderUpdates.
//
// A turn is one cycle of the control thread; its allowance bounds the cycle. The credit bounds the
// share of the thread that copying takes. Both grow with each change, so the work keeps up with any
// rate of changes: when the credit is short, more changes are published together.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "routing/capability/provider_updates.h"

namespace posthaste::routing {

class CapabilityPace {
  public:
    void begin_turn(std::uint64_t now_ms, std::size_t allowance) noexcept {
        const std::uint64_t passed_ms = now_ms - std::min(now_ms, turn_ms_);
        earn(static_cast<std::int64_t>(std::min<std::uint64_t>(passed_ms, 1'000)) * kCreditPerMs);
        turn_ms_ = now_ms;
        allowance_ = static_cast<std::int64_t>(allowance);
        left_ = allowance_;
        left_for_prompt_ = allowance_;
    }

    // `first`: the change is the first of a new set.
    void note_change(bool first) noexcept {
        constexpr auto kOwnWork = static_cast<std::int64_t>(ProviderUpdates::kWorkPerChange);
        earn(kCreditPerChange + (first ? kCreditPerStep : 0));
        left_ = std::min(left_ + kOwnWork + kCreditPerChange, allowance_);
    }

    [[nodiscard]] bool allows_step() const noexcept { return left_ > 0 && credit_ > 0; }

    // `copied` is part of `work`.
    void spend(std::size_t work, std::size_t copied) noexcept {
        left_ -= static_cast<std::int64_t>(work);
        credit_ -= static_cast<std::int64_t>(copied) + kCreditPerStep;
    }

    // Single changes of sets that seldom change have an allowance of their own, and need no credit.
    [[nodiscard]] bool allows_prompt_step() const noexcept { return left_for_prompt_ > 0; }

    void spend_on_prompt(std::size_t work) noexcept {
        left_for_prompt_ -= static_cast<std::int64_t>(work) + kCreditPerStep;
    }

  private:
    static constexpr std::int64_t kCreditMax = 65'536;
    static constexpr std::int64_t kCreditPerMs = 4'096;  // about a sixth of the thread
    static constexpr std::int64_t kCreditPerChange = 2;
    static constexpr std::int64_t kCreditPerStep = 64;  // its allocations

    void earn(std::int64_t credit) noexcept { credit_ = std::min(credit_ + credit, kCreditMax); }

    std::uint64_t turn_ms_ = 0;
    std::int64_t credit_ = kCreditMax;
    std::int64_t allowance_ = 0;
    std::int64_t left_ = 0;
    std::int64_t left_for_prompt_ = 0;
};

}  // namespace posthaste::routing
