// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster_departures.h"

#include <algorithm>

#include "controlplane/cluster/cluster_routes.h"

namespace posthaste::controlplane {

namespace {

using SessionEnd = Departures::End;

// For this long, a deregistration outranks an older claim of a router that is out of service.
// Callers have asked by then, and a later process of the agent could continue that claim.
constexpr std::uint64_t kOutranksClaimMs = 15'000;

}  // namespace

void ClusterDepartures::note_deregistered(const routing::AgentId& agent, std::uint64_t now_ms) {
    if (const auto own = parts_.plane.store().own(agent)) {
        const std::uint64_t stamp = Departures::stamp(own->body.since, SessionEnd::gone);
        departures_.set(agent, std::max(stamp, departures_.find(agent).stamp), now_ms);
    }
}

// An agent that has moved may have closed its old socket, so that does not show that it is gone.
void ClusterDepartures::withdraw(const routing::AgentId& agent,
                                 const gossip::claims::ClaimBody& own,
                                 std::uint64_t claims_ms) {
    const std::uint64_t gone = Departures::stamp(own.since, SessionEnd::gone);
    const bool is_gone =
        departures_.find(agent).stamp == gone ||
        (own.state == routing::AgentState::stopped && !parts_.plane.own().is_over(agent));
    parts_.plane.own().detach(
        agent, claims_ms, is_gone ? gone : Departures::stamp(own.since, SessionEnd::removed));
}

// Withdrawals are kept for long, so one may be about a process whose successor's claim was lost.
// They count only if this router can compare them with the session that it knew last.
void ClusterDepartures::follow(const routing::AgentId& agent,
                               std::span<const gossip::claims::Winner> found,
                               std::uint64_t now_ms) {
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    const Departures::Record known = departures_.find(agent);
    const auto withdrawals = store.withdrawals_of(agent);
    if (known.stamp == 0 && withdrawals.empty()) {
        return;
    }
    const routing::FibEntry* const route = parts_.fib.find(agent);
    const auto had_route_to = [&](gossip::claims::RouterId router) {
        return route != nullptr && (route->kind == routing::RouteKind::local
                                        ? router == store.self()
                                        : parts_.routes.router_at(route->router) == router);
    };
    bool counts = known.stamp != 0 || !found.empty();
    std::uint64_t stamp = known.stamp;
    for (const auto& withdrawal : withdrawals) {
        counts = counts || had_route_to(withdrawal.router);
        stamp = std::max(stamp, withdrawal.end);
    }
    for (const gossip::claims::Winner& claim : found) {
        stamp = std::max(stamp, Departures::stamp(claim.body.since, SessionEnd::none));
    }
    if (known.end() == SessionEnd::gone && now_ms > known.at_ms + kOutranksClaimMs &&
        route != nullptr && !route->has_left()) {
        stamp = std::max(stamp, Departures::stamp(known.since(), SessionEnd::refuted));
    }
    if (counts) {
        departures_.set(agent, stamp, now_ms);
    }
}

Departure ClusterDepartures::departure_of(const routing::AgentId& agent) const {
    const gossip::claims::ClaimStore& store = parts_.plane.store();
    const Departures::Record known = departures_.find(agent);
    std::vector<gossip::claims::Winner> current;
    store.find_claims(agent, current);
    const bool is_claimed = std::ranges::any_of(current, [&](const gossip::claims::Winner& claim) {
        const auto slot = parts_.routes.slot_of(claim.router);
        return claim.router == store.self() || claim.body.multi ||
               (slot && parts_.router_table.routers()[*slot].in_use()) ||
               (known.stamp != 0 && claim.body.since > known.since());
    });
    if (!is_claimed && known.end() == SessionEnd::gone) {
        return {Departure::Verdict::gone, known.at_ms};
    }
    return {};
}

}  // namespace posthaste::controlplane
