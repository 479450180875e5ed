// SPDX-License-Identifier: BSD-3-Clause
// Departures: whether the newest session of an agent has ended, and how. A caller may retry a
// request elsewhere only if its provider is gone. Holds the latest changes. Control thread; pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

// What a client is told about an agent. The values are those of the wire format.
struct Departure {
    enum class Verdict : std::uint8_t { may_run = 1, gone, static_route };

    Verdict verdict = Verdict::may_run;
    std::uint64_t at_ms = 0;  // when this router learned that it is gone
};

class Departures {
  public:
    static constexpr std::size_t kChangesMax = 16'384;

    // The values are sent to other routers. Of two reports about one session, the higher one holds.
    enum class End : std::uint8_t {
        none,
        removed,  // by a router, for example after its lease; the agent may still run
        gone,     // the agent has deregistered, or its socket was closed
        refuted,  // it was reported as gone, but some router still claims it
    };

    // Combines the start of a session with its end, so that the highest stamp is the latest news.
    [[nodiscard]] static constexpr std::uint64_t stamp(std::uint64_t since, End end) noexcept {
        return since << 2U | static_cast<std::uint64_t>(end);
    }

    struct Record {
        std::uint64_t stamp = 0;  // 0: nothing is known
        std::uint64_t at_ms = 0;
        std::uint32_t changes = 0;  // its entries in order_

        [[nodiscard]] End end() const noexcept { return static_cast<End>(stamp & 3U); }

        [[nodiscard]] std::uint64_t since() const noexcept { return stamp >> 2U; }
    };

    [[nodiscard]] Record find(const routing::AgentId& agent) const {
        const auto found = records_.find(agent);
        return found == records_.end() ? Record{} : found->second;
    }

    void set(const routing::AgentId& agent, std::uint64_t value, std::uint64_t now_ms) {
        const Record before = find(agent);
        if (before.stamp == value) {
            return;
        }
        records_[agent] = {value, now_ms, before.changes + 1};
        order_.push_back(agent);
        if (order_.size() > kChangesMax) {
            if (--records_[order_.front()].changes == 0) {
                records_.erase(order_.front());
            }
            order_.pop_front();
        }
    }

  private:
    std::map<routing::AgentId, Record> records_;
    std::deque<routing::AgentId> order_;
};

}  // namespace posthaste::controlplane
