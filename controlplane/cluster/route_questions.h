// SPDX-License-Identifier: BSD-3-Clause
// RouteQuestions: asks other routers for agents and capabilities that are unknown here, and answers
// their questions about capabilities. Control thread only.
#pragma once

#include <deque>

#include "controlplane/agents/providers_here.h"
#include "gossip/claims/route_plane.h"
#include "routing/rib/discovery.h"

namespace posthaste::controlplane {

struct ClusterRoutesCounts;

class RouteQuestions {
  public:
    struct Parts {
        gossip::claims::RoutePlane& plane;
        routing::Discovery& discovery;
        const ProvidersHere& providers;
        ClusterRoutesCounts& counts;
    };

    explicit RouteQuestions(const Parts& parts) : parts_(parts) {}

    // An event of the kind `discovered`.
    void take_answer(const gossip::claims::Event& event);
    // Each call does a bounded part of the work.
    void discover();
    void answer_questions();

    [[nodiscard]] bool has_more_to_ask() const noexcept { return !to_discover_.empty(); }

  private:
    Parts parts_;
    std::deque<routing::AgentId> to_discover_;
};

}  // namespace posthaste::controlplane
