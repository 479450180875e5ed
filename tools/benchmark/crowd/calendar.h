// SPDX-License-Identifier: BSD-3-Clause
// Calendar: the agents that are due in each millisecond.
//
// Unlike a TimingWheel it never takes an entry out, and so touches no other agent when one gets a
// new time. The caller skips entries that are out of date.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "tools/benchmark/crowd/pace.h"

namespace posthaste::tools::crowd {

class Calendar {
  public:
    explicit Calendar(std::uint64_t now) : slots_(1), present_ms_(now / kMs) {}

    void add(std::uint32_t agent, std::uint64_t at) {
        const std::uint64_t ahead = std::max((at + kMs - 1) / kMs, present_ms_) - present_ms_;
        if (ahead >= slots_.size()) {
            slots_.resize(ahead + 1);
        }
        slots_[ahead].push_back(agent);
    }

    // Takes an entry whose time has come.
    [[nodiscard]] std::optional<std::uint32_t> take(std::uint64_t now) {
        for (; present_ms_ <= now / kMs; ++present_ms_) {
            std::vector<std::uint32_t>& slot = slots_.front();
            if (!slot.empty()) {
                const std::uint32_t agent = slot.back();
                slot.pop_back();
                return agent;
            }
            if (slots_.size() > 1) {
                slots_.pop_front();
            }
        }
        return std::nullopt;
    }

    // An agent that take() returns soon, to prefetch it.
    [[nodiscard]] std::uint32_t upcoming() const {
        constexpr std::size_t kAhead = 6;
        const std::vector<std::uint32_t>& slot = slots_.front();
        return slot.size() < kAhead ? 0 : slot[slot.size() - kAhead];
    }

    // The millisecond that take() has reached.
    [[nodiscard]] std::uint64_t present() const { return present_ms_ * kMs; }

  private:
    std::deque<std::vector<std::uint32_t>> slots_;  // from the present one; never empty
    std::uint64_t present_ms_;
};

}  // namespace posthaste::tools::crowd
