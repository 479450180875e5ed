// SPDX-License-Identifier: BSD-3-Clause
// PortQuarantine: the UDP ports of closed connections to which a router may still send. Pure.
//
// A new connection with such a port would receive another client's messages. The quarantine ends
// early once each agent has deregistered, or has registered at the same router from another port.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tools/daemon/events.h"
#include "tools/gate/frames.h"

namespace posthaste::gate {

class PortQuarantine {
  public:
    static constexpr std::chrono::seconds kFull{120};    // four default leases
    static constexpr std::chrono::seconds kInFlight{3};  // for frames that are already on their way

    // `agents`: those that the router may still have at this port.
    void add(std::uint16_t port,
             std::string router,
             std::vector<routing::AgentId> agents,
             link::Time now);
    // The router has acknowledged the agent's register on an open connection.
    void note_moved(const routing::AgentId& agent, const std::string& router, link::Time now);
    [[nodiscard]] bool contains(std::uint16_t port, link::Time now) const;

  private:
    // Limits the memory. A port with more agents gets the full quarantine.
    static constexpr std::size_t kAgentsMax = 8;

    struct Entry {
        std::string router;
        std::vector<routing::AgentId> agents;
        link::Time ends_at;
    };

    std::map<std::uint16_t, Entry> entries_;
    // Only the last port of each agent. An earlier one gets the full quarantine.
    std::map<routing::AgentId, std::uint16_t> ports_;
};

}  // namespace posthaste::gate
