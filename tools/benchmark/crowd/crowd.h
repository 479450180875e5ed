// SPDX-License-Identifier: BSD-3-Clause
// Crowd: runs agents, churn and probes on a link, and obeys these commands:
//
//   resize N WINDOW  agents register or deregister until there are N; at most WINDOW wait at a
//                    time, or any number with 0
//   churn RATE       replaces so many agents a second
//   probe RATE       sends so many probes a second, and counts them anew; 0 stops them
//   mark             counts served and disturbed agents anew, and the time behind
//   vanish           all agents end without a deregister
//   show             changes nothing
#pragma once

#include <cstdint>
#include <string>

#include "tools/benchmark/crowd/agents.h"
#include "tools/benchmark/crowd/hosts.h"
#include "tools/benchmark/crowd/probes.h"

namespace posthaste::tools::crowd {

// Of the monotonic clock, in microseconds.
[[nodiscard]] std::uint64_t clock_now();

class Crowd {
  public:
    Crowd(RosterOptions options, MemifLink link);

    // Works for about a millisecond at most. Returns the pause until the next turn.
    [[nodiscard]] std::uint64_t turn();
    // Returns the answer, a JSON object.
    [[nodiscard]] std::string obey(const std::string& line);

  private:
    // Events at a constant rate.
    struct Rate {
        std::uint64_t per_second = 0;
        std::uint64_t since = 0;
        std::uint64_t done = 0;

        // Takes one that is due.
        [[nodiscard]] bool take(std::uint64_t now);
    };

    // False: more frames may wait.
    bool receive(std::uint64_t now);
    // False: more agents may come or go at once.
    bool resize(std::uint64_t now);
    void churn(std::uint64_t now);
    void probe(std::uint64_t now);
    void send_probe(std::uint32_t from, const routing::AgentId& to, routing::Addressing addressing);
    void note_lag(std::uint64_t now);
    [[nodiscard]] std::uint64_t draw();
    [[nodiscard]] std::string report(std::uint64_t now) const;

    Roster roster_;
    Datagrams datagrams_;
    MemifLink link_;
    Hosts hosts_;
    std::uint64_t draws_;
    Agents agents_;
    std::vector<Arrival> arrivals_;

    std::uint32_t size_ = 0;  // the agents have the first places
    std::uint32_t wanted_ = 0;
    std::uint64_t window_ = 0;
    std::uint64_t resize_began_ = 0;
    std::uint64_t resize_took_ = 0;  // 0: it goes on

    Rate churn_;
    Rate probing_;
    Probes to_agents_;
    Probes to_capabilities_;
    std::uint64_t probing_ended_ = 0;

    // Since the last mark.
    std::uint64_t longest_lag_ = 0;
    std::uint64_t time_behind_ = 0;
    std::uint64_t time_held_ = 0;  // by a full ring
    std::uint64_t last_turn_;
    bool held_ = false;
};

}  // namespace posthaste::tools::crowd
