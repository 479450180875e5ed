// SPDX-License-Identifier: BSD-3-Clause
// World: the hosts, the switch and the processes of a run, and the commands that change them.
#pragma once

#include <deque>
#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/network/host.h"
#include "tests/sim/simulator/outside_sockets.h"
#include "tests/sim/simulator/programs/agent.h"

namespace posthaste::sim {

using Json = nlohmann::json;

class World {
  public:
    // The member "do" names one of the functions below, and the others are its arguments. Times are
    // in seconds. A wrong command throws.
    [[nodiscard]] Json execute(const Json& command);

    OutsideSockets outside;

  private:
    Json run(const Json& command);
    Json set_switch(const Json& command);
    Json plug(const Json& command);
    Json set_port(const Json& command);
    Json set_interface(const Json& command);
    Json set_host(const Json& command);
    Json add_filter(const Json& command);
    Json remove_filter(const Json& command);
    Json start_router(const Json& command);
    Json start_gate(const Json& command);
    Json start_agent(const Json& command);
    Json add_traffic(const Json& command);
    Json signal(const Json& command);
    Json ask(const Json& command);
    Json open_socket(const Json& command);
    Json close_socket(const Json& command);

    Host& host_of(const Json& command) { return hosts_[command.at("host")]; }

    Process& process_of(const Json& command);
    Process& start(const Json& command, std::function<int()> main);

    Switch switch_;
    std::map<std::string, Host> hosts_;
    std::deque<Process> processes_;
    std::map<int, std::shared_ptr<Agent>> agents_;  // by pid
};

}  // namespace posthaste::sim
