// SPDX-License-Identifier: BSD-3-Clause
// RouteCoverage: tells whether this router's tables have the claims of all live routers. That
// decides when a starting router is ready, and whether a publisher gets a list of subscribers.
// A state machine: time is an argument. Control thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "controlplane/cluster/cluster_routes.h"
#include "gossip/claims/route_plane.h"
#include "routing/rib/aging_ids.h"

namespace posthaste::controlplane {

class RouteCoverage {
  public:
    // The longest wait for missing claims, by readiness and by all publishers.
    static constexpr std::uint64_t kPatienceMs = 60'000;
    // A lag that lasts this long fails the health check.
    static constexpr std::uint64_t kLastingMs = 5'000;

    struct Parts {
        gossip::claims::RoutePlane& plane;
        const ClusterRoutes& routes;
        // Whether workers see all changes of offers up to this time.
        std::function<bool(std::uint64_t until_ms)> has_published;
        std::function<bool(std::string_view name, std::uint64_t since_ms)> has_lost_provider;
    };

    enum class Join : std::uint8_t {
        seeking,       // it has met no live router, and may not serve alone yet
        first_claims,  // it has met one, but has not read any router's claims
        done,
    };

    struct Input {
        Join join = Join::done;
        bool has_refused_member = false;  // a live router is beyond routers_max
        std::uint64_t now_ms = 0;
        std::uint64_t claims_ms = 0;  // the same instant by the route plane's clock
    };

    RouteCoverage(Parts parts, std::uint64_t now_ms);

    // Call this in each cycle, after ClusterRoutes::turn().
    void update(const Input& input);
    // Takes the answer to a question about a capability.
    void take_answer(const gossip::claims::Event& event);

    // The claims of a router were dropped. Its subscribers may still be failing over.
    void note_dropped(std::uint64_t out_since_ms) noexcept {
        dropped_out_ms_ = std::max(dropped_out_ms_.value_or(0), out_since_ms);
    }

    // Whether a list from the tables may count as all subscribers of the name. For a router that
    // lags beyond kPatienceMs, this asks that router, and is false until it has denied having any.
    [[nodiscard]] bool knows_subscribers(std::string_view name, std::uint64_t now_ms);

    // The startup is over: all claims were installed once, or the wait for that has ended.
    [[nodiscard]] bool has_started() const noexcept { return has_started_; }

    // Claims are on their way into the tables.
    [[nodiscard]] bool is_catching_up() const noexcept {
        return install_.has_value() || !awaited_.empty();
    }

    // Routers whose claims are being read.
    [[nodiscard]] const std::vector<gossip::claims::RouterId>& awaited() const noexcept {
        return awaited_;
    }

    // Routers whose claims are no longer awaited, although they are missing.
    [[nodiscard]] const std::vector<gossip::claims::RouterId>& overdue() const noexcept {
        return overdue_;
    }

    // Routers whose claims have been missing for kLastingMs, but not for lack of room.
    [[nodiscard]] std::vector<gossip::claims::RouterId> lagging(std::uint64_t now_ms) const;

    // Whether claims that were read have waited for kLastingMs to be installed.
    [[nodiscard]] bool is_slow_to_install(std::uint64_t now_ms) const noexcept {
        return install_ && now_ms >= install_->since_ms + kLastingMs;
    }

  private:
    // The way of claims that were read: the store reports their agents, ClusterRoutes writes their
    // routes, and the capability index publishes their offers.
    struct Install {
        std::uint64_t since_ms = 0;
        std::optional<std::uint64_t> changes{};  // the plane's count that includes them all
        std::optional<std::uint64_t> written_ms{};
    };

    struct Question {
        std::uint64_t asked_ms = 0;  // by the route plane's clock
        std::set<gossip::claims::RouterId> denied_by{};
        bool has_providers = false;
    };

    void follow_lags(const Input& input);
    void follow_install(std::uint64_t now_ms);
    void follow_start(const Input& input);
    [[nodiscard]] bool is_denied_by_overdue(std::string_view name, std::uint64_t now_ms);

    Parts parts_;
    Input last_;
    std::uint64_t started_ms_;
    std::map<gossip::claims::RouterId, std::uint64_t> missing_since_ms_;
    std::vector<gossip::claims::RouterId> awaited_;
    std::vector<gossip::claims::RouterId> overdue_;
    bool has_refused_ = false;
    std::optional<Install> install_;
    std::uint64_t snapshots_ = 0;                  // as seen last
    routing::AgingIds<Question> questions_;        // by the key of the capability
    std::optional<std::uint64_t> dropped_out_ms_;  // when the last dropped router went out
    std::optional<std::uint64_t> joined_ms_;
    bool has_started_ = false;
};

}  // namespace posthaste::controlplane
