// SPDX-License-Identifier: BSD-3-Clause
// LoadExchange: copies agent loads between claims and the agent slots that lcores use. Control
// thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "controlplane/cluster/agent_loads.h"
#include "controlplane/cluster/agent_queue.h"
#include "gossip/claims/route_plane.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::controlplane {

class ClusterRoutes;
struct ClusterRoutesCounts;

class LoadExchange {
  public:
    struct Parts {
        gossip::claims::RoutePlane& plane;
        routing::FibWriter& fib;
        AgentLoads& loads;
        const ClusterRoutes& routes;
        ClusterRoutesCounts& counts;
    };

    LoadExchange(const Parts& parts, std::uint64_t interval_ms, std::size_t loads_per_turn)
        : parts_(parts), interval_ms_(interval_ms), loads_per_turn_(loads_per_turn) {}

    // Queues the agent for update().
    void schedule(const routing::AgentId& agent);
    // Copies loads of remote agents into their slots, and loads of agents that have just been
    // attached here into their claims. Handles at most `budget` agents.
    void update(std::size_t budget);
    // Copies changed loads of local agents into their claims, once per interval.
    void publish(std::uint64_t now_ms);

    [[nodiscard]] bool has_pending() const { return !pending_.empty(); }

  private:
    static constexpr std::size_t kPendingMax = 65'536;

    void update_agent(const routing::AgentId& agent);

    Parts parts_;
    std::uint64_t interval_ms_;
    std::size_t loads_per_turn_;
    AgentQueue pending_{kPendingMax};
    std::vector<AgentLoads::Moved> moved_;
    std::uint64_t next_publish_ms_ = 0;
};

}  // namespace posthaste::controlplane
