// SPDX-License-Identifier: BSD-3-Clause
// Agent: a program on the C client's core and sockets. It says the lines of
// tests/history/record.py. SIGTERM makes it leave in order. With slots, it first drains and
// finishes its requests.
#pragma once

#include "tests/sim/simulator/programs/caller.h"
#include "tests/sim/simulator/programs/provider.h"

namespace posthaste::sim {

struct AgentSettings {
    std::string id;
    std::string routers;
    std::string key_file;
    std::string secret_file;
    std::string offer;  // as in ph_options; may be empty
    Time lease = 0;     // 0: the router's default
    Handlers handlers;
    bool hands_over = false;
    std::uint16_t mtu = 0;  // 0: discovered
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
    void shut_down(ph_core* core, const Provider& provider);

    AgentSettings settings_;
    ph_state state_ = PH_NEW;
    bool is_open_ = false;
    bool is_draining_ = false;
    bool is_drain_acknowledged_ = false;
    std::uint64_t missed_ = 0;
    std::uint64_t outages_ = 0;
};

}  // namespace posthaste::sim
