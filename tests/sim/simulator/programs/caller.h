// SPDX-License-Identifier: BSD-3-Clause
// Caller: makes the calls of an agent, and records how they end.
#pragma once

#include <list>
#include <optional>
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
    Time delay = 0;
    std::string then;
    ph_strategy strategy = PH_STICKY;
    ph_repeat repeat = PH_REPEAT_DEFAULT;
    std::optional<unsigned> retries;
    ph_message_priority priority = PH_MESSAGE_NORMAL;
    bool round_robin = false;
    bool waits = false;
    std::string capability;
    std::string traceparent;
    std::size_t header_bytes = 0;
    double cancels = 0;
};

class Caller {
  public:
    void add(Traffic traffic);
    // Makes the calls that are due. Returns when the next ones are.
    [[nodiscard]] Time work(ph_core* core);
    // PH_ANSWER, PH_PARTS or the loss of plain sends.
    void take(ph_core* core, const ph_event& event, bool is_undelivered);
    // Starts to close the agent, as ph_finish() does. No calls follow.
    void close(ph_core* core, Time timeout);
    // Records the result of a completed flush or close.
    void record_result(ph_core* core);

    [[nodiscard]] bool is_closing() const noexcept { return is_closing_; }

  private:
    struct Series : Traffic {
        std::vector<ph_address> addresses{};
        Time due = 0;
        unsigned open = 0;
        std::size_t next_destination = 0;
        std::uint64_t last_ticket = 0;
    };

    struct Call {
        Series* series;
        std::string label;
        std::string answer{};
        std::string header{};  // of the request
        std::string echo{};    // that header in the reply
        Time part_at = 0;

        // Takes over a reply, a part or a failure, which may be null.
        void add(ph_message* message, ph_error error);
    };

    void take_turn(ph_core* core, Series& series);
    void call(ph_core* core, Series& series, std::size_t destination);
    void cancel(ph_core* core, std::uint64_t ticket);
    void end(ph_core* core, std::uint64_t ticket, ph_error error, bool is_undelivered);

    std::list<Series> series_;
    Time due_ = kNever;                              // the earliest of the series
    std::unordered_map<std::uint64_t, Call> calls_;  // by ticket
    std::uint64_t next_number_ = 0;
    std::optional<Time> flushing_since_;
    bool is_closing_ = false;
};

}  // namespace posthaste::sim
