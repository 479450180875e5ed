// SPDX-License-Identifier: BSD-3-Clause
// TopTalkers: finds the agents with most frames in the last five to ten seconds. Pure.
//
// It keeps at most kAgentsMax agents for each period. When there are more, the half with the fewest
// frames is forgotten. So counts are never too high, and those of busy agents are right.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

class TopTalkers {
  public:
    static constexpr std::size_t kAgentsMax = 2'048;
    static constexpr std::uint64_t kPeriodMs = 5'000;

    struct Talker {
        routing::AgentId agent;
        std::uint64_t frames = 0;
    };

    void add(const routing::AgentId& agent, std::uint32_t frames);
    // Begins a new period if it is due.
    void advance(std::uint64_t now_ms);

    // Most frames first.
    [[nodiscard]] std::vector<Talker> top(std::size_t count) const;

    // The counts of top() begin at this time.
    [[nodiscard]] std::uint64_t since_ms() const noexcept { return earlier_ms_; }

  private:
    // A tree, because senders choose the ids.
    using Counts = std::map<routing::AgentId, std::uint64_t>;

    Counts earlier_;
    Counts current_;
    std::uint64_t earlier_ms_ = 0;
    std::uint64_t current_ms_ = 0;
};

}  // namespace posthaste::controlplane
