// SPDX-License-Identifier: BSD-3-Clause
// Provider: records the messages that an agent gets, and answers requests with their own data.
//
// The kind in a request's label says how. A stream is answered in parts, and "paced" in ten parts a
// second. "endless" gets parts for as long as the caller has room, "stuck" gets no answer, and
// "poison" ends the process.
#pragma once

#include <list>

#include "tests/sim/simulator/programs/payload.h"

namespace posthaste::sim {

struct Handlers {
    bool forges = false;       // also answers the requests that its callers might make next
    unsigned slots = 0;        // 0: no limit
    Time duration = 0;         // the mean time until a reply or its first part, +/- 50%
    double failures = 0;       // the fraction of requests that fail, with their label as the reason
    std::string failure_code;  // may be empty
    unsigned load = 0;         // per mille; 0: the library computes it
};

class Provider {
  public:
    Provider(ph_core* core, const Handlers& handlers);

    // Takes over the message.
    void take(ph_message* message);
    // Returns when to call it again.
    [[nodiscard]] Time work();

    [[nodiscard]] bool is_idle() const { return jobs_.empty() && now() >= slots_free_at_; }

  private:
    struct Job {
        ph_message* request;
        std::string label;
        Time ready_at;
        std::size_t sent = 0;
        Time due = 0;
    };

    // True: it is over.
    [[nodiscard]] bool advance(Job& job);
    void reply(const Job& job, std::string_view data);
    void forge_after(ph_message seen);

    ph_core* core_;
    Handlers handlers_;
    std::list<Job> jobs_;
    Time slots_free_at_ = 0;  // the library polls for requests that were freed without a reply
};

}  // namespace posthaste::sim
