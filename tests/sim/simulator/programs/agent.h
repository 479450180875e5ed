// SPDX-License-Identifier: BSD-3-Clause
// Agent: a program on the C client's core and sockets. It says the lines of
// tests/history/record.py. SIGTERM makes it leave in order. With slots, it first drains and
// finishes its requests. SIGUSR1 makes it stop reading and calling, and close 0.5 s later.
#pragma once

#include "tests/sim/simulator/programs/caller.h"
#include "tests/sim/simulator/programs/provider.h"

namespace posthaste::sim {

struct AgentSettings {
    std::string id;
    std::string routers;
    std::string key_file;
    std::string secret_file;
    std::string offer;  // as in ph_options, separated by spaces; may be empty
    Time lease = 0;     // 0: the router's default
    Handlers handlers;
    bool hands_over = false;
    std::uint16_t mtu = 0;    // 0: discovered
    bool has_new_id = false;  // as an agent without a configured id or key file
};

class Agent {
  public:
    explicit Agent(AgentSettings settings) : settings_(std::move(settings)) {}

    // Returns the exit status.
    int run();

    Caller caller;

  private:
    [[nodiscard]] ph_sockets* open() const;
    // False: there was none.
    bool take_events(ph_core* core, Provider& provider);
    void take_state(const ph_event& event);
    // Records what the agent has left unread. Until then, a backlog hides the core's events.
    void note_end(ph_core* core);
    void shut_down(ph_core* core, const Provider& provider);

    AgentSettings settings_;
    ph_state state_ = PH_NEW;
    bool is_open_ = false;
    std::optional<Time> closes_at_;  // with a backlog
    bool has_ended_ = false;
    bool is_draining_ = false;
    bool is_drain_acknowledged_ = false;
    std::uint64_t missed_ = 0;
    std::uint64_t outages_ = 0;
};

}  // namespace posthaste::sim
