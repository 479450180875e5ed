// SPDX-License-Identifier: BSD-3-Clause
// ClusterRoutes: how the sessions of agents have ended, here and at other routers.
#include <algorithm>

#include "controlplane/cluster/cluster_routes.h"

namespace posthaste::controlplane {

namespace {

using SessionEnd = Departures::End;

// For this long, a deregistration outranks an older claim of a router that is out of service.
// Callers have asked by then, and a later process of the agent could continue that claim.
constexpr std::uint64_t kOutranksClaimMs = 15'000;

}  // namespace

void ClusterRoutes::note_deregistered(const routing::AgentId& agent, std::uint64_t now_ms) {
    if (const auto own = parts_.plane.store().own(agent)) {
        const std::uint64_t stamp = Departures::stamp(own->body.since, SessionEnd::gone);
        departures_.set(agent, std::max(stamp, departures_.find(agent).stamp), now_ms);
    }
}

// An agent that has moved may have closed its old socket, so that does not show that it is gone.
void ClusterRoutes::withdraw_claim(const routing::AgentId& agent,
                                   const gossip::claims::ClaimBody& own) {
    const std::uint64_t gone = Departures::stamp(own.since, SessionEnd::gone);
    const bool is_gone =
        departures_.find(agent).stamp == gone ||
        (own.state == routing::AgentState::stopped && !parts_.plane.own().is_over(agent));
    parts_.plane.own().detach(agent,
                              now_ms_ + claims_ahead_ms_,
                              is_gone ? gone : Departures::stamp(own.since, SessionEnd::removed));
}

// `found_` has the agent's claims, and the Fib still has its previous route. Withdrawals are kept
// for long, so one may be about an earlier process whose successor's claim was lost in a restart.
// They count only if this router can compare them with the session that it knew last.
void ClusterRoutes::follow_departure(const routing::AgentId& agent) {
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    const Departures::Record known = departures_.find(agent);
    const auto withdrawals = store.withdrawals_of(agent);
    if (known.stamp == 0 && withdrawals.empty()) {
        return;
    }
    const routing::FibEntry* const route = parts_.fib.find(agent);
    const auto had_route_to = [&](gossip::claims::RouterId router) {
        return route != nullptr &&
               (route->kind == routing::RouteKind::local ? router == store.self()
                                                         : router_at(route->router) == router);
    };
    bool counts = known.stamp != 0 || !found_.empty();
    std::uint64_t stamp = known.stamp;
    for (const auto& withdrawal : withdrawals) {
        counts = counts || had_route_to(withdrawal.router);
        stamp = std::max(stamp, withdrawal.end);
    }
    for (const gossip::claims::Winner& claim : found_) {
        stamp = std::max(stamp, Departures::stamp(claim.body.since, SessionEnd::none));
    }
    if (known.end() == SessionEnd::gone && now_ms_ > known.at_ms + kOutranksClaimMs &&
        route != nullptr && !route->has_left()) {
        stamp = std::max(stamp, Departures::stamp(known.since(), SessionEnd::refuted));
    }
    if (counts) {
        departures_.set(agent, stamp, now_ms_);
    }
}

Departure ClusterRoutes::departure_of(const routing::AgentId& agent) const {
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    const Departures::Record known = departures_.find(agent);
    std::vector<gossip::claims::Winner> current;
    store.find_claims(agent, current);
    const bool is_claimed = std::ranges::any_of(current, [&](const gossip::claims::Winner& claim) {
        return claim.router == store.self() || claim.body.multi ||
               reach_of(claim.router) == routing::Reach::good ||
               (known.stamp != 0 && claim.body.since > known.since());
    });
    if (is_claimed) {
        return {};
    }
    if (known.end() == SessionEnd::gone) {
        return {Departure::Verdict::gone, known.at_ms};
    }
    const auto withdrawals = store.withdrawals_of(agent);
    const bool is_unexplained =
        known.end() == SessionEnd::none &&
        std::ranges::any_of(withdrawals, [](const auto& each) { return each.end == 0; });
    return {is_unexplained ? Departure::Verdict::unknown : Departure::Verdict::may_run, 0};
}

}  // namespace posthaste::controlplane
