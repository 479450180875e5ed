// SPDX-License-Identifier: BSD-3-Clause
// ClusterDepartures: how the sessions of agents have ended, here and at other routers. A withdrawn
// claim carries the cause. Control thread only.
#pragma once

#include <cstdint>
#include <span>

#include "controlplane/agents/departures.h"
#include "controlplane/routes/router_table.h"
#include "gossip/claims/route_plane.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::controlplane {

class ClusterRoutes;

class ClusterDepartures {
  public:
    // All must outlive the object.
    struct Parts {
        gossip::claims::RoutePlane& plane;
        const routing::FibWriter& fib;
        const RouterTable& router_table;
        const ClusterRoutes& routes;
    };

    explicit ClusterDepartures(const Parts& parts) : parts_(parts) {}

    void note_deregistered(const routing::AgentId& agent, std::uint64_t now_ms);
    // Withdraws this router's claim, with the cause.
    void withdraw(const routing::AgentId& agent,
                  const gossip::claims::ClaimBody& own,
                  std::uint64_t claims_ms);
    // Call it with all claims of a changed agent, while the Fib still has its previous route.
    void follow(const routing::AgentId& agent,
                std::span<const gossip::claims::Winner> found,
                std::uint64_t now_ms);
    [[nodiscard]] Departure departure_of(const routing::AgentId& agent) const;

    // The start of the agent's newest session on record; 0: none.
    [[nodiscard]] std::uint64_t newest_since(const routing::AgentId& agent) const {
        return departures_.find(agent).since();
    }

  private:
    Parts parts_;
    Departures departures_;
};

}  // namespace posthaste::controlplane
