// SPDX-License-Identifier: BSD-3-Clause
// RouteEvidence: follows the claims of each live router from its session to the workers' tables,
// and reports how far they have come to Completeness. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "controlplane/cluster/cluster_routes.h"
#include "controlplane/completeness/completeness.h"
#include "gossip/claims/route_plane.h"

namespace posthaste::controlplane {

class RouteEvidence {
  public:
    struct Parts {
        const gossip::claims::RoutePlane& plane;
        const ClusterRoutes& routes;
        const RouterTable& router_table;
        Completeness::Cluster& facts;
        // Whether workers see all changes of offers up to this time.
        std::function<bool(std::uint64_t until_ms)> has_published;
    };

    explicit RouteEvidence(Parts parts) : parts_(std::move(parts)) {}

    void follow(const RouterMember& router, std::uint64_t now_ms);
    void note_session(gossip::claims::RouterId router, std::uint64_t now_ms);
    // Call this after ClusterRoutes::turn(). `claims_ms` is the same instant by the plane's clock.
    void update(std::uint64_t now_ms, std::uint64_t claims_ms);

  private:
    // The way of all claims that were read by `since_ms`: the store reports their agents,
    // ClusterRoutes writes their routes, and the capability index publishes their offers.
    struct Install {
        std::uint64_t since_ms = 0;
        std::optional<std::uint64_t> changes{};  // the plane's count that includes them all
        std::optional<std::uint64_t> written_ms{};
    };

    // True: the installation has ended.
    [[nodiscard]] bool follow_install(std::uint64_t now_ms);

    Parts parts_;
    Install install_;
};

// Converts a past time of the plane's clock to the router's. 0 stays 0.
[[nodiscard]] constexpr std::uint64_t local_ms(std::uint64_t at_ms,
                                               std::uint64_t now_ms,
                                               std::uint64_t claims_ms) noexcept {
    return at_ms == 0 ? 0 : now_ms - std::min(now_ms, claims_ms - std::min(claims_ms, at_ms));
}

}  // namespace posthaste::controlplane
