// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/fib_writer.h"

#include <algorithm>
#include <array>
#include <optional>

namespace posthaste::routing {

namespace {

constexpr std::size_t kClaimsLookedAt = 128;  // to find one that gives way

bool is_same(const FibEntry& one, const FibEntry& other) noexcept {
    return one.kind == other.kind && one.state == other.state && one.stability == other.stability &&
           one.router == other.router && one.fresh_until_ms == other.fresh_until_ms &&
           one.has_left() == other.has_left() && one.tenant == other.tenant &&
           (one.kind == RouteKind::local ? one.endpoint == other.endpoint
                                         : one.endpoint.adjacency == other.endpoint.adjacency);
}

void change(std::vector<std::uint32_t>& counts, std::uint16_t index, bool more) {
    if (index == 0xffff) {
        return;  // kNoRouter and kNoAdjacency
    }
    if (index >= counts.size()) {
        counts.resize(index + 1U);
    }
    counts[index] += more ? 1 : -1;
}

}  // namespace

bool FibWriter::write_some(std::deque<AgentId>& agents, std::size_t count) {
    for (std::size_t ahead = 0; count > 0; --count, --ahead) {
        if (ahead == 0) {
            std::array<const AgentId*, kPrefetchMax> next;
            ahead = std::min(next.size(), count);
            for (std::size_t i = 0; i < ahead; ++i) {
                next[i] = &agents[i];
            }
            if (ahead > 1) {
                prefetch(std::span(next).first(ahead));
            }
        }
        if (!write(agents.front())) {
            return false;
        }
        agents.pop_front();
    }
    return true;
}

void FibWriter::prefetch(std::span<const AgentId* const> agents) const {
    fib_.prefetch(agents);
    if (!rib_.agents().empty()) {
        rib_.agents().prefetch(agents);
    }
    if (claims_ != nullptr) {
        claims_->prefetch(agents);
    }
}

bool FibWriter::write(const AgentId& id) {
    const AgentId agent = id;  // a copy, since `id` may refer to a record or an entry
    const bool is_written = write_route(agent);
    if (is_written && claims_ != nullptr) {
        const FibEntry* const entry = fib_.find(agent);
        const bool has_slot = entry != nullptr && entry->agent_slot < offers_.size();
        claims_->note_written(agent, has_slot ? offers_[entry->agent_slot].size() : 0);
    }
    return is_written;
}

bool FibWriter::write_route(const AgentId& agent) {
    AgentRecord* const session = rib_.session_of(agent);
    const RouteRecord* const route = rib_.find_route(agent);
    const FibEntry* const before = fib_.find(agent);
    const AgentRoute target = resolve(agent, session, route);
    if (before == nullptr && target.source != RouteSource::none) {
        const bool for_claim = session == nullptr && route == nullptr;
        if (for_claim && target.masked) {
            return true;  // its router brings it back
        }
        if (!make_room(for_claim ? std::optional(target.router) : std::nullopt, target.tenant)) {
            claims_->must_wait(agent);
            return true;
        }
    }
    if (target.source != RouteSource::none) {
        FibEntry next = entry_of(agent, target, session, route);
        next.tenant = rib_.tenant_slots().slot_of(target.source == RouteSource::session
                                                      ? session->registration.credentials.tenant
                                                      : target.tenant);
        return put(before, target, next, session, route);
    }
    if (before != nullptr) {
        remove(*before);
    }
    return true;
}

bool FibWriter::put(const FibEntry* before,
                    const AgentRoute& target,
                    FibEntry& next,
                    AgentRecord* session,
                    const RouteRecord* route) {
    const Shown old = shown_by(before);
    const std::optional<FibEntry> last = before == nullptr ? std::nullopt : std::optional(*before);
    const bool claimed = target.source == RouteSource::claim;
    if (last && is_same(*last, next)) {
        next.agent_slot = last->agent_slot;
    } else {
        const bool local = next.kind == RouteKind::local;
        if (last && last->kind == RouteKind::local && !local && session != nullptr) {
            Leases::note_heard(*session,
                               fib_.last_heard_ms(*before));  // lcores write no more of them
        }
        const std::uint32_t heard_ms = local ? static_cast<std::uint32_t>(session->heard_ms) : 0;
        next.version = rib_.next_version();
        const FibEntry* const now = fib_.set(next, heard_ms);
        if (now == nullptr) {
            return false;
        }
        next.agent_slot = now->agent_slot;
        claims_written_ += claimed ? 1 : 0;
        if (local) {
            session->slot_ms = heard_ms;
        }
    }
    if (next.kind == RouteKind::local) {
        fib_.set_session_key(next.agent_slot, session->registration.credentials.session);
    }
    Shown now{.router = next.router, .state = next.state, .tenant = next.tenant};
    if (target.source == RouteSource::static_route) {
        now.offers = route->offers;
    } else if (target.router == kNoRouter) {
        now.offers = session->offers;
    } else {
        now.state = target.state;
        now.offers = claims_->offers_of(next.agent, old.offers.size());
    }
    if (last) {
        leave(*last, old.offers.size());
    } else {
        ++agents_;
    }
    if (claimed) {
        claimed_.insert(next.agent_slot);
    } else if (now.state != next.state) {
        state_elsewhere_.emplace(next.agent_slot, now.state);
    }
    count(next, now.offers.size(), true);
    announce(next.agent, next.agent_slot, old, now);
    put_offers(next.agent_slot, std::move(now.offers));
    return true;
}

// Without a cluster the session wins, then the static route.
AgentRoute FibWriter::resolve(const AgentId& agent,
                              const AgentRecord* session,
                              const RouteRecord* route) {
    if (claims_ != nullptr) {
        return claims_->resolve(agent, session, route);
    }
    const Claim here{.here = true};
    return {.source = decide({&here, session == nullptr ? 0U : 1U},
                             route == nullptr ? std::nullopt : std::optional(Reach::good))
                          .source};
}

FibEntry FibWriter::entry_of(const AgentId& agent,
                             const AgentRoute& target,
                             const AgentRecord* session,
                             const RouteRecord* route) {
    FibEntry entry;
    entry.agent = agent;
    if (target.source == RouteSource::session) {
        entry.endpoint = session->registration.endpoint;
        entry.kind = RouteKind::local;
        entry.state = session->state();
        entry.stability = session->stability;
        entry.router = target.router;
        return entry;
    }
    entry.kind = RouteKind::remote;
    if (target.source == RouteSource::static_route) {
        entry.endpoint.adjacency = route->adjacency;
        entry.stability = route->stability;
        entry.router = route->router;
        entry.fresh_until_ms = route->fresh_until_ms;
    } else {
        entry.endpoint.adjacency = target.adjacency;
        entry.set_left(target.left);
        entry.state = target.state;
        entry.stability = Stability::stable;
        entry.router = target.router;
    }
    return entry;
}

FibWriter::Shown FibWriter::shown_by(const FibEntry* entry) const {
    if (entry == nullptr) {
        return {};
    }
    const auto elsewhere = state_elsewhere_.find(entry->agent_slot);
    return {
        .router = entry->router,
        .state = elsewhere == state_elsewhere_.end() ? entry->state : elsewhere->second,
        .tenant = entry->tenant,
        .offers = entry->agent_slot < offers_.size() ? offers_[entry->agent_slot] : OfferList()};
}

// Claims at routers that are out.
std::size_t FibWriter::out() const noexcept {
    std::size_t count = 0;
    for (std::size_t router = 0; router < claims_to_.size(); ++router) {
        count += claims_to_[router] > 0 && fib_.is_out(static_cast<std::uint16_t>(router))
                     ? claims_to_[router]
                     : 0;
    }
    return count;
}

// A claim gives way: first one whose router is out, then one of a router with many claims. For the
// claim of another router, only claims of routers with more than that one do, so that no router
// can fill the table for the others. A tenant with under a sixteenth of the largest one's claims
// loses none, and takes a place from any router.
bool FibWriter::make_room(std::optional<std::uint16_t> for_claim_of, std::uint64_t tenant) {
    if (agents_ < rib_.routes_max()) {
        return true;
    }
    const bool any_out = out() > 0;
    const std::uint32_t most = claims_to_.empty() ? 0 : *std::ranges::max_element(claims_to_);
    const std::uint32_t largest = claims_of_.empty() ? 0 : std::ranges::max(claims_of_);
    const auto is_small = [&](TenantSlot slot) {
        return (slot < claims_of_.size() ? claims_of_[slot] : 0) < largest / 16;
    };
    const std::uint32_t above = for_claim_of && !is_small(rib_.tenant_slots().slot_of(tenant))
                                    ? claims_to(*for_claim_of) + 1
                                    : 0;
    if (for_claim_of && !any_out && most <= above) {
        return false;
    }
    std::optional<std::uint32_t> victim;
    std::uint32_t claims = above;  // of the victim's router
    const std::size_t all = claimed_.size();
    for (std::size_t i = 0; i < all && (i < kClaimsLookedAt || !(victim || for_claim_of)); ++i) {
        const std::uint32_t next = *claimed_.next();
        const FibEntry& entry = *fib_.of_slot(next);
        if (rib_.has(entry.agent)) {
            continue;  // an agent of the Rib keeps its place
        }
        const bool is_out = any_out && fib_.is_out(entry.router);
        if (is_out || (claims_to(entry.router) > claims && !is_small(entry.tenant))) {
            victim = next;
            claims = claims_to(entry.router);
        }
        if (is_out || (!any_out && victim && claims >= most / 2)) {
            break;
        }
    }
    if (!victim) {
        return !for_claim_of;
    }
    const AgentId agent = fib_.of_slot(*victim)->agent;
    remove(*fib_.of_slot(*victim));
    claims_->must_wait(agent);
    ++displaced_;
    return true;
}

void FibWriter::remove(const FibEntry& entry) {
    const AgentId agent = entry.agent;
    const std::uint32_t agent_slot = entry.agent_slot;
    const Shown old = shown_by(&entry);
    claims_removed_ += claimed_.contains(agent_slot) ? 1 : 0;
    leave(entry, old.offers.size());
    fib_.remove(agent);
    --agents_;
    static_cast<void>(rib_.next_version());
    announce(agent, agent_slot, old, {});
    put_offers(agent_slot, {});
}

void FibWriter::leave(const FibEntry& entry, std::size_t offers) {
    count(entry, offers, false);
    claimed_.erase(entry.agent_slot);
    state_elsewhere_.erase(entry.agent_slot);
}

// Counts a route, or one less. The Rib counts the offers of its own records.
void FibWriter::count(const FibEntry& entry, std::size_t offers, bool more) {
    if (entry.kind == RouteKind::remote) {
        change(routes_by_, entry.endpoint.adjacency, more);
    }
    const bool beside = entry.kind == RouteKind::local && entry.router != kNoRouter;
    if (beside || claimed_.contains(entry.agent_slot)) {
        change(claims_to_, entry.router, more);
        change(claims_of_, entry.tenant, more);
        rib_.count_claimed_offers(entry.router, offers, more, entry.tenant);
    }
}

void FibWriter::put_offers(std::uint32_t agent_slot, OfferList offers) {
    while (!offers.empty() && offers_.size() <= agent_slot) {
        offers_.push_back({});
    }
    if (agent_slot < offers_.size()) {
        offers_[agent_slot] = std::move(offers);
    }
}

void FibWriter::announce(const AgentId& agent,
                         std::uint32_t agent_slot,
                         const Shown& before,
                         const Shown& now) {
    const bool same =
        before.router == now.router && before.state == now.state && before.tenant == now.tenant;
    const HeldOffer* old = before.offers.begin();
    const auto gone = [&](const HeldOffer& offer) {
        // The record of former providers needs to know where and what this one was.
        offer_changes_.push_back({.number = offer.number,
                                  .remove = true,
                                  .provider = {.agent = agent,
                                               .agent_slot = agent_slot,
                                               .router = before.router,
                                               .state = before.state,
                                               .tenant = before.tenant}});
    };
    for (const HeldOffer& offer : now.offers) {
        for (; old != before.offers.end() && old->number < offer.number; ++old) {
            gone(*old);
        }
        const bool had = old != before.offers.end() && old->number == offer.number;
        if (!had || !same || *old != offer) {
            offer_changes_.push_back({.number = offer.number,
                                      .provider = {.agent = agent,
                                                   .agent_slot = agent_slot,
                                                   .router = now.router,
                                                   .priority = offer.priority,
                                                   .weight = offer.weight,
                                                   .state = now.state,
                                                   .tenant = now.tenant}});
        }
        old += had ? 1 : 0;
    }
    std::for_each(old, before.offers.end(), gone);
}

}  // namespace posthaste::routing
