// SPDX-License-Identifier: BSD-3-Clause
// GoneRouters: removes the claims of routers that are out, before they make a table fail the
// health check or refuse a live agent. A state machine: time is an argument. Control thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "controlplane/cluster/cluster_routes.h"
#include "controlplane/cluster/router_member.h"
#include "controlplane/config/config.h"
#include "gossip/claims/route_plane.h"
#include "routing/rib/fib_writer.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class GoneRouters {
  public:
    // All must outlive the object.
    struct Parts {
        gossip::claims::RoutePlane& plane;
        const ClusterRoutes& routes;
        const routing::Rib& rib;
        const routing::FibWriter& fib;
        const Config& config;
    };

    explicit GoneRouters(const Parts& parts) : parts_(parts) {}

    void follow(const RouterMember& router, std::uint64_t now_ms);
    // If a table is filling up, drops the claims of the router that has been out longest, among
    // those that have left or have been out for owner_hold_ms.
    [[nodiscard]] std::optional<gossip::claims::RouterId> make_room(std::uint64_t now_ms);

  private:
    struct Out {
        std::uint64_t since_ms = 0;
        bool has_left = false;
    };

    [[nodiscard]] bool is_room_short() const;

    Parts parts_;
    std::map<gossip::claims::RouterId, Out> out_;  // routers that are out and have claims here
};

}  // namespace posthaste::controlplane
