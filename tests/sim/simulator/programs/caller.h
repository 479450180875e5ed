// SPDX-License-Identifier: BSD-3-Clause
// Caller: makes the calls of an agent, and records how they end.
#pragma once

#include <list>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tests/sim/simulator/programs/payload.h"

namespace posthaste::sim {

// Calls of one kind. Traffic in tests/sim/sites/agents.py describes the members.
struct Traffic {
    std::string kind;
    std::vector<std::pair<std::string, std::string>> to;  // a name for the record, and an address
    std::vector<std::size_t> sizes;
    std::vector<std::uint64_t> conversations;
    Time every = 0;
    Time timeout = 0;
    std::uint64_t turns = 0;
    unsigned burst = 1;
    unsigned open_max = 0;
};

class Caller {
  public:
    void add(Traffic traffic);
    // Makes the calls that are due. Returns when the next ones are.
    [[nodiscard]] Time work(ph_core* core);
    // PH_ANSWER or PH_PARTS.
    void take(ph_core* core, const ph_event& event, bool is_undelivered);

  private:
    struct Series : Traffic {
        std::vector<ph_address> addresses{};
        Time due = 0;
        unsigned open = 0;
    };

    struct Call {
        Series* series;
        std::string label;
        std::string answer{};
        Time part_at = 0;
    };

    void call(ph_core* core, Series& series, std::size_t destination);
    void end(std::uint64_t ticket, ph_error error, bool is_undelivered);

    std::list<Series> series_;
    std::unordered_map<std::uint64_t, Call> calls_;  // by ticket
    std::uint64_t next_number_ = 0;
};

}  // namespace posthaste::sim
