// SPDX-License-Identifier: BSD-3-Clause
// ClusterRoutes: where frames for an agent go, given the claims of all routers.
#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/cluster/cluster_routes.h"
#include "controlplane/process/log.h"
#include "gossip/claims/set_text.h"

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using claims::CapabilitySets;
using claims::RouterId;
using claims::Winner;
using routing::AgentId;
using routing::AgentRecord;
using routing::AgentRoute;
using routing::Reach;
using routing::RouteSource;
using Mark = claims::ClaimStore::Mark;

namespace {

constexpr std::size_t kFutureClaimsMax = 256;
// An agent at a router that will leave counts as draining there: it is reached elsewhere, if it
// can.
constexpr std::uint8_t kAvailableAtLeaver = routing::availability_of(routing::AgentState::draining);

Reach reach_by(const RouterSlot& slot) noexcept {
    return slot.in_use() ? Reach::good : Reach::out;
}

// For an agent whose route falls back to the claim of the router in `slot`, which is out: whether
// the session that its route `before` has led to has ended. `routers` is by slot.
bool has_left(const routing::FibEntry* before,
              std::uint16_t slot,
              std::span<const Winner> found,
              std::span<const std::optional<RouterId>> routers) {
    if (before == nullptr || before->kind == routing::RouteKind::local) {
        return before != nullptr;
    }
    if (before->router == slot) {
        return before->has_left();
    }
    return before->router < routers.size() && std::ranges::none_of(found, [&](const Winner& claim) {
               return routers[before->router] == claim.router;
           });
}

// Whether the agent has several sessions, and the last one is at a router that is out.
bool is_newest_masked(std::span<const Winner> found, std::span<const routing::Claim> ranked) {
    const auto newest =
        std::ranges::max_element(found, {}, [](const Winner& claim) { return claim.body.since; });
    return found.size() > 1 &&
           ranked[static_cast<std::size_t>(newest - found.begin())].reach == Reach::out;
}

std::uint64_t key_of_offers(const Winner& claim) {
    return claim.body.subscribes ? ~claim.body.capabilities : claim.body.capabilities;
}

// Notes the offers of the agent at live routers as left out.
void leave_out(const ClusterRoutes::Parts& parts, const AgentId& agent) {
    const claims::ClaimStore& store = parts.plane.store();
    std::vector<routing::Offer> all;
    std::vector<routing::Offer> offers;
    for (const Winner& claim : store.claims_of(agent)) {
        if (claim.eligible && claim.router != store.self() && claim.set != CapabilitySets::kNone) {
            claims::read_offers(store.sets().text(claim.set), offers);
            all.append_range(offers);
        }
    }
    parts.left_out.put(agent, all, true);
}

}  // namespace

AgentRoute ClusterRoutes::resolve(const AgentId& agent,
                                  const AgentRecord* session,
                                  const routing::RouteRecord* route) {
    ++counts_.looked_at;
    parts_.plane.store().find_claims(agent, found_);
    if (started_) {
        update_claim(agent, session);
        note_future_claims(agent);
        departures_.follow(agent, found_, now_ms_);
    }
    rank_claims(session);
    const std::vector<RouterSlot>& routers = parts_.router_table.routers();
    decision_ = routing::decide(
        ranked_, route == nullptr ? std::nullopt : std::optional(reach_by(routers[route->router])));
    parts_.plane.set_mark(Mark::no_route, agent, false);
    counts_.outranked += decision_.source == RouteSource::static_route && !found_.empty() ? 1 : 0;
    counts_.unreachable += has_no_next_hop() ? 1 : 0;
    const bool was_by_earlier = by_earlier_session_.erase(agent) != 0;
    const bool is_masked = decision_.claim && ranked_[*decision_.claim].reach == Reach::out;
    if (!is_masked && is_newest_masked(found_, ranked_)) {
        by_earlier_session_.insert(agent);
    }
    AgentRoute target{.source = decision_.source};
    if (!decision_.claim) {
        parts_.plane.set_mark(Mark::no_capabilities, agent, false);
        return target;
    }
    const Winner& claim = found_[*decision_.claim];
    target.router = *slot_of(claim.router);
    target.adjacency = routers[target.router].adjacency;
    target.state = claim.body.state;
    target.tenant = claim.body.tenant;
    // A new agent at a live member gets its route, so that errors call it unreachable, not unknown.
    target.masked = is_masked && !(claim.eligible && parts_.fib.has_room());
    target.left = is_masked && !claim.body.multi && !was_by_earlier &&
                  has_left(parts_.fib.find(agent), target.router, found_, routers_at_);
    // A new route begins without load.
    const bool has_load = claim.load.per_mille != 0 || claim.load.queue_depth != 0;
    if (claim.set != CapabilitySets::kNone && (has_load || parts_.fib.find(agent) != nullptr)) {
        loads_.schedule(agent);
    }
    return target;
}

void ClusterRoutes::note_future_claims(const AgentId& agent) {
    const auto is_trusted = [this](const Winner& claim) {
        return parts_.plane.own().trusts(claim.body, now_ms_ + claims_ahead_ms_);
    };
    if (std::ranges::all_of(found_, is_trusted)) {
        return;
    }
    std::erase(with_future_claim_, agent);
    with_future_claim_.push_back(agent);
    if (with_future_claim_.size() > kFutureClaimsMax) {
        with_future_claim_.pop_front();
    }
}

std::map<std::string, std::uint64_t> ClusterRoutes::future_claims() const {
    const claims::ClaimStore& store = parts_.plane.store();
    const std::uint64_t claims_ms = now_ms_ + claims_ahead_ms_;
    std::map<std::string, std::uint64_t> ahead_ms;
    for (const AgentId& agent : with_future_claim_) {
        for (const Winner& claim : store.claims_of(agent)) {
            if (claim.router != store.self() && claim.eligible &&
                !parts_.plane.own().trusts(claim.body, claims_ms)) {
                std::uint64_t& most = ahead_ms[router_name(claim.router)];
                most = std::max(most, (claim.body.since >> 16) - claims_ms);
            }
        }
    }
    return ahead_ms;
}

// A session that could not be claimed takes part, too. Nobody else knows when it began.
void ClusterRoutes::rank_claims(const AgentRecord* session) {
    const RouterId self = parts_.plane.store().self();
    bool claimed = false;
    ranked_.clear();
    for (const Winner& claim : found_) {
        const bool here = claim.router == self;
        claimed = claimed || here;
        ranked_.push_back({.rank = claims::rank_of({claim.router, claim.body}),
                           .multi = claim.body.multi,
                           .here = here,
                           .alive = claim.eligible,
                           .reach = here ? Reach::none : reach_of(claim.router)});
        std::uint8_t& availability = ranked_.back().rank.availability;
        if (here && session != nullptr) {
            availability = routing::availability_of(session->state());
        } else if (!here && will_leave(claim.router)) {
            availability = std::min(availability, kAvailableAtLeaver);
        }
    }
    if (session != nullptr && !claimed) {
        const routing::Registration& registration = session->registration;
        ranked_.push_back({.rank = {.availability = routing::availability_of(session->state()),
                                    .sticky = registration.origin != routing::Origin::registered,
                                    .epoch = registration.epoch},
                           .multi = registration.multi,
                           .here = true});
    }
}

std::optional<std::uint16_t> ClusterRoutes::slot_of(RouterId router) const {
    const auto peer = peers_.find(claims::number(router));
    return peer == peers_.end() ? std::nullopt : std::optional(peer->second.slot);
}

bool ClusterRoutes::will_leave(RouterId router) const {
    const auto slot = slot_of(router);
    return slot && parts_.router_table.routers()[*slot].leaving;
}

Reach ClusterRoutes::reach_of(RouterId router) const {
    const auto slot = slot_of(router);
    return slot ? reach_by(parts_.router_table.routers()[*slot]) : Reach::none;
}

// Without room for them the agent is reached by its id only.
routing::OfferList ClusterRoutes::offers_of(const AgentId& agent, std::size_t before) {
    const Winner& claim = found_[*decision_.claim];
    bool full = false;
    routing::OfferList offers;
    if (claim.set != CapabilitySets::kNone) {
        const std::uint64_t key = key_of_offers(claim);
        auto held = parts_.rib.claimed_offers(
            key, texts_of(claim), before, *slot_of(claim.router), claim.body.tenant);
        if (held) {
            offers = std::move(*held);
        } else if (claim.eligible) {  // a router that returns has all its agents resolved again
            full = true;
            parts_.left_out.report(held.error(), router_name(claim.router), now_ms_);
        }
    }
    const bool changed = parts_.plane.set_mark(Mark::no_capabilities, agent, full);
    counts_.offers_left_out += changed && full ? 1 : 0;
    return offers;
}

const std::vector<routing::Offer>& ClusterRoutes::texts_of(const Winner& claim) {
    if (std::exchange(texts_hash_, key_of_offers(claim)) != key_of_offers(claim)) {
        claims::read_offers(parts_.plane.store().sets().text(claim.set), texts_);
        routing::mark_subscriptions(texts_, claim.body.subscribes);
    }
    return texts_;
}

// Compares what was installed with what was accepted, whichever step has dropped the difference.
void ClusterRoutes::note_written(const AgentId& agent, std::size_t offers) {
    const bool by_claim = decision_.claim && decision_.source != RouteSource::static_route;
    const bool has_set = by_claim && found_[*decision_.claim].set != CapabilitySets::kNone;
    parts_.left_out.remove(agent);
    if (has_set ? offers < texts_of(found_[*decision_.claim]).size() : has_no_next_hop()) {
        leave_out(parts_, agent);
    }
}

void ClusterRoutes::must_wait(const AgentId& agent) {
    // The agent of a router that is out is resolved again when that returns.
    const bool is_live = parts_.plane.store().best(agent).has_value();
    leave_out(parts_, agent);
    if (is_live && !std::exchange(table_was_full_, true)) {
        log_warning("routes of other routers are pending: the route table is full");
    }
    ++counts_.refused_full;
    parts_.plane.set_mark(Mark::no_route, agent, is_live);
    parts_.plane.set_mark(Mark::no_capabilities, agent, false);
}

void ClusterRoutes::prefetch(std::span<const AgentId* const> agents) const {
    std::array<std::uint32_t, claims::ClaimTable::kPrefetchMax> slots;
    parts_.plane.store().table().prefetch(agents, slots.data());
}

}  // namespace posthaste::controlplane
