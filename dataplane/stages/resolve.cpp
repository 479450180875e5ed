// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/resolve.h"

#include "dataplane/stages/ask_routers.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::FibEntry;
using routing::RouteKind;

namespace {

// The fields of a route that resolve() needs, from the next hop, or from the Fib entry if the next
// hop is not inlined.
struct RouteView {
    RouteKind kind = RouteKind::capability;  // no message to an agent can be sent to it
    bool stopped = false;
    bool fresh = true;
    std::uint16_t router = routing::kNoRouter;
    std::uint16_t adjacency = routing::kNoAdjacency;
    std::uint16_t port = 0;
};

RouteView route_view(const Burst& burst, unsigned lane) noexcept {
    RouteView way;
    const routing::NextHop& hop = burst.dst_nexthop[lane];
    if (hop.is_local()) [[likely]] {
        way.kind = RouteKind::local;
        way.port = hop.port();
    } else if (hop.is_remote()) {
        way.kind = RouteKind::remote;
        way.fresh = hop.fresh(burst.now_ms);
        way.router = hop.router();
        way.adjacency = hop.adjacency();
    } else if (const FibEntry* const target = burst.dst_route[lane]; target != nullptr) {
        way.kind = target->kind;
        way.stopped = target->state == routing::AgentState::stopped;
        way.fresh = target->fresh(burst.now_ms);
        way.router = target->router;
        way.adjacency = target->endpoint.adjacency;
        way.port = target->endpoint.port;
    }
    return way;
}

// Number of routes by kind, for the counters.
struct Found {
    unsigned local = 0;
    unsigned remote = 0;
    unsigned stale = 0;
};

// Returns the reason to drop the message, or Drop::none, and adds the flags that it gets.
Drop verdict(const routing::WireHeader& header,
             const RouteView& way,
             Role role,
             const routing::RouterMask& routers,
             Found& found,
             std::uint16_t& flags) noexcept {
    if (way.kind == RouteKind::local) [[likely]] {
        ++found.local;
        return way.stopped ? Drop::agent_stopped : Drop::none;
    }
    if (way.kind != RouteKind::remote) {
        return Drop::unknown_agent;
    }
    if (!way.fresh || routers.out(way.router)) {
        ++found.stale;
        return Drop::unknown_agent;
    }
    ++found.remote;
    if (role == Role::edge) {
        return Drop::none;
    }
    // Another router sent the message here, but the agent is not here. This router forwards it
    // once, marked `redirected`. A message that is redirected already is dropped. Errors are
    // forwarded the same way: a router answers a redirected message to the router that redirected
    // it.
    if ((header.flags & routing::flag::redirected) != 0) {
        return Drop::not_here;
    }
    flags |= routing::flag::redirected;
    return Drop::none;
}

// Egress port and next hop of a lane.
struct EgressHop {
    std::uint16_t adjacency = routing::kNoAdjacency;
    std::uint16_t egress = 0;
    bool resolved = true;
    std::uint16_t flags = 0;
};

// What resolve() needs besides the burst.
struct Tables {
    const ForwardingState& forwarding;
    const routing::RouterMask& routers;
    routing::NegativeCache& negatives;
    routing::LookupCounters& counters;
};

// For a message to an agent without a usable route. True: it waits at the control thread while
// other routers are asked. It waits once, and only if it came from an edge port.
bool awaits_route(Burst& burst, unsigned lane, const Tables& tables) noexcept {
    using Known = routing::NegativeCache::Known;
    if (burst.to_capability.has(lane)) {
        return false;
    }
    if (!tables.forwarding.asks_routers ||
        tables.forwarding.ports[burst.ingress].role != Role::edge) {
        burst.unrouted.set(lane);
        return false;
    }
    const routing::AgentId& agent = header_in(burst, lane).destination;
    const Known known = tables.negatives.find(agent, burst.now_ms);
    if (!burst.is_first_pass()) {
        if (known == Known::asked) {  // the frame has waited, and no router has the agent
            tables.negatives.insert(agent, Known::nowhere, burst.now_ms);
        }
        return false;
    }
    if (known == Known::nowhere) {
        count_negative_hit(burst, lane, tables.counters);
        return false;
    }
    if (known == Known::nothing) {
        tables.negatives.insert(agent, Known::asked, burst.now_ms);
        tables.counters.cache_inserted_negative.add(1);
    }
    return true;
}

// An agent that is draining or stopped here may run at another router. Then that router gets the
// message, unless another router has redirected it here: each message is redirected once.
void follow_session(Burst& burst, unsigned lane, const Tables& tables) noexcept {
    const FibEntry* const target = burst.dst_route[lane];
    if (!burst.dst_nexthop[lane].is_not_inlined() || target == nullptr ||
        target->kind != RouteKind::local || target->router == routing::kNoRouter) [[likely]] {
        return;
    }
    if ((header_in(burst, lane).flags & routing::flag::redirected) != 0) {
        return;
    }
    if (target->router < tables.forwarding.routers.size() && !tables.routers.out(target->router)) {
        burst.aim(lane, &tables.forwarding.routers[target->router]);
    }
}

// Handles every lane except the common case, a local agent with an inlined next hop. False: the
// lane was dropped or punted.
bool find_egress(
    Burst& burst, unsigned lane, const Tables& tables, Found& found, EgressHop& exit) noexcept {
    const ForwardingState& forwarding = tables.forwarding;
    const Role role = forwarding.ports[burst.ingress].role;
    follow_session(burst, lane, tables);
    const routing::WireHeader& header = header_in(burst, lane);
    const RouteView way = route_view(burst, lane);
    exit.flags = header.flags;
    const Drop why = verdict(header, way, role, tables.routers, found, exit.flags);
    if (way.kind != RouteKind::local && role == Role::fabric &&
        header.type != static_cast<std::uint8_t>(routing::Type::error)) [[unlikely]] {
        burst.misrouted.set(lane);  // another router sent it here, but the agent is not here
    }
    if (why == Drop::unknown_agent && awaits_route(burst, lane, tables)) [[unlikely]] {
        burst.adjacency[lane] = routing::kNoAdjacency;
        burst.punt(lane, PuntClass::hold);
        return false;
    }
    if (why != Drop::none) [[unlikely]] {
        burst.drop(lane, why);
        return false;
    }
    exit.egress = way.port;
    exit.adjacency = way.adjacency;
    if (way.adjacency != routing::kNoAdjacency) {
        // The Fib may be newer than this ForwardingState by one change. Then the next hop is not
        // known yet.
        if (way.adjacency >= forwarding.adjacencies.size() ||
            !forwarding.adjacencies[way.adjacency].used) [[unlikely]] {
            burst.drop(lane, Drop::port_down);
            return false;
        }
        exit.adjacency = forwarding.path_for(way.adjacency, header);
        exit.egress = forwarding.adjacencies[exit.adjacency].port;
        exit.resolved = forwarding.adjacencies[exit.adjacency].resolved;
    } else if (way.kind == RouteKind::remote) [[unlikely]] {
        burst.drop(lane, Drop::port_down);
        return false;
    }
    return true;
}

// Reserves backlog slots for consecutive lanes with the same egress port. The backlog is updated
// once, when the port changes or at the end.
class TxReservation {
  public:
    TxReservation(const ForwardingState& forwarding, std::span<TxBacklog> tx) noexcept
        : forwarding_(forwarding), tx_(tx) {}

    ~TxReservation() { settle(); }

    TxReservation(const TxReservation&) = delete;
    TxReservation& operator=(const TxReservation&) = delete;

    void turn_to(std::uint16_t egress) noexcept {
        if (egress == egress_) [[likely]] {
            return;
        }
        settle();
        egress_ = egress;
        up_ = egress < forwarding_.ports.size() && forwarding_.ports[egress].up;
        if (up_) {
            room_ = tx_[egress].room();
            relayed_ = forwarding_.ports[egress].role == Role::fabric ? routing::flag::relayed : 0;
        }
    }

    [[nodiscard]] bool up() const noexcept { return up_; }

    // Flags for messages that leave through this port.
    [[nodiscard]] std::uint16_t flags() const noexcept { return relayed_; }

    // False: the port's backlog is full.
    [[nodiscard]] bool reserve() noexcept {
        if (reserved_ == room_) [[unlikely]] {
            return false;
        }
        ++reserved_;
        return true;
    }

  private:
    void settle() noexcept {
        if (reserved_ != 0) {
            tx_[egress_].reserve(reserved_);
            reserved_ = 0;
        }
    }

    const ForwardingState& forwarding_;
    std::span<TxBacklog> tx_;
    std::uint32_t egress_ = ~0U;  // none yet
    std::uint32_t room_ = 0;
    std::uint32_t reserved_ = 0;
    bool up_ = false;
    std::uint16_t relayed_ = 0;
};

}  // namespace

void resolve(Burst& burst,
             const ForwardingState& forwarding,
             const routing::RouterMask& routers,
             routing::NegativeCache& negatives,
             routing::LookupCounters& counters,
             std::span<TxBacklog> tx) noexcept {
    const Tables tables{forwarding, routers, negatives, counters};
    Found found;
    TxReservation outlet(forwarding, tx);
    for (const unsigned lane : burst.live) {
        EgressHop exit;
        if (const routing::NextHop& hop = burst.dst_nexthop[lane]; hop.is_local()) [[likely]] {
            ++found.local;
            exit.egress = hop.port();
            exit.flags = header_in(burst, lane).flags;
        } else if (!find_egress(burst, lane, tables, found, exit)) {
            continue;
        }
        outlet.turn_to(exit.egress);
        if (!outlet.up()) [[unlikely]] {
            burst.drop(lane, Drop::port_down);
            continue;
        }
        burst.adjacency[lane] = exit.adjacency;
        if (!exit.resolved) [[unlikely]] {
            burst.punt(lane, PuntClass::hold);
            continue;
        }
        if (!outlet.reserve()) [[unlikely]] {
            burst.drop(lane, Drop::tx_full);
            continue;
        }
        burst.egress[lane] = exit.egress;
        burst.flags[lane] = static_cast<std::uint16_t>(exit.flags | outlet.flags());
    }
    counters.local.add(found.local);
    counters.remote.add(found.remote);
    counters.stale.add(found.stale);
}

}  // namespace posthaste::dataplane
