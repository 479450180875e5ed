// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/rights.h"

#include "routing/access/access_table.h"
#include "routing/access/way_back_frames.h"

namespace posthaste::dataplane {

namespace {

using routing::AccessTable;
using routing::WaysBack;

// For ports on which check_senders() does not look them up.
POSTHASTE_IN_LOOP void look_up_senders(FastBurst& fast, LaneMask lanes) noexcept {
    const HomeLines lines(fast.index);
    for (const unsigned lane : lanes) {
        fast.sender_line[lane] = lines.fetch(routing::load_128(&fast.header(lane).source));
    }
    const bool relayed = fast.port.role == Role::fabric;
    LaneMask odd;
    const auto source = [&fast](unsigned lane) -> const routing::AgentId& {
        return fast.header(lane).source;
    };
    const auto take = [&](unsigned lane, const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
        const routing::NextHop hop = route.hop();
        fast.sender_entry[lane] = route.number();
        fast.sender_router[lane] = hop.router();
        routing::prefetch_line(fast.tables.fib.tenants() + route.number());
        if (relayed ? !hop.is_remote() : hop.where() > routing::NextHop::kHost) [[unlikely]] {
            odd.set(lane);
        }
    };
    const LaneMask unknown = for_each_route(lanes, fast.sender_line, source, take);
    fast.leave(unknown | odd, SlowReason::access);
}

POSTHASTE_IN_LOOP void find_agent_routes(FastBurst& fast, LaneMask lanes) noexcept {
    const std::uint16_t* const tenants = fast.tables.fib.tenants();
    const auto destination = [&fast](unsigned lane) -> const routing::AgentId& {
        return fast.header(lane).destination;
    };
    const auto take = [&](unsigned lane, const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
        fast.burst.dst_nexthop[lane] = route.hop();
        fast.entry[lane] = route.number();
        routing::prefetch_line(tenants + route.number());
    };
    const LaneMask unknown = for_each_route(lanes, fast.destination_line, destination, take);
    fast.leave(unknown, SlowReason::destination);
}

// Returns the lanes that may not take the way back.
POSTHASTE_IN_LOOP LaneMask take_ways_back(const FastBurst& fast, LaneMask lanes) noexcept {
    const WaysBack& ways = fast.forwarding.access->ways();
    const WaysBack::Namer namer = ways.namer();
    const bool relayed = fast.port.role == Role::fabric;
    const std::uint32_t now_ms = fast.burst.now_ms;
    std::array<WaysBack::Way, kBurstMax> way;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        way[lane] = relayed ? namer.from_router(fast.sender_router[lane], header.destination)
                            : namer.from_agent(header.source, header.destination);
        ways.prefetch(way[lane]);
    }
    LaneMask closed;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        if (routing::way_back::is_answer(header) && ways.is_open(way[lane], now_ms)) [[likely]] {
            continue;
        }
        if (!routing::way_back::may_continue_conversation(header) ||
            !ways.is_open(namer.within(way[lane], header.conversation), now_ms)) {
            closed.set(lane);
        }
    }
    return closed;
}

// As open_way_back(), for lanes that need one.
POSTHASTE_IN_LOOP void open_ways_back(const FastBurst& fast, LaneMask lanes) noexcept {
    const AccessTable& access = *fast.forwarding.access;
    WaysBack& ways = access.ways();
    const WaysBack::Namer namer = ways.namer();
    const std::uint16_t* const tenants = fast.tables.fib.tenants();
    const Burst& burst = fast.burst;
    std::array<WaysBack::Way, kBurstMax> way;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        const routing::NextHop& hop = burst.dst_nexthop[lane];
        if (hop.is_remote()) {
            way[lane] = namer.from_router(hop.router(), header.source);
        } else {
            way[lane] = namer.from_agent(
                fast.anycast.has(lane) ? *fast.provider[lane] : header.destination, header.source);
        }
        ways.prefetch(way[lane]);
    }
    const bool relayed = fast.port.role == Role::fabric;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        const unsigned place = relayed ? 64U + fast.sender_router[lane] : burst.ingress;
        const routing::TenantIndex from = access.index_of(tenants[fast.sender_entry[lane]]);
        if (routing::way_back::opens_for_answers(header)) {
            ways.open(way[lane], WaysBack::opener(place, from, false), burst.now_ms);
        }
        if (routing::way_back::opens_conversation(header, tenants[fast.entry[lane]] != 0))
            [[unlikely]] {
            ways.open(namer.within(way[lane], header.conversation),
                      WaysBack::opener(place, from, true),
                      burst.now_ms);
        }
    }
}

// The next router chooses among its providers, whose tenants may be any. Returns the lanes that
// need a way back for that.
POSTHASTE_IN_LOOP LaneMask guarded_for_far_providers(const FastBurst& fast,
                                                     LaneMask lanes) noexcept {
    const AccessTable& access = *fast.forwarding.access;
    const std::uint16_t* const tenants = fast.tables.fib.tenants();
    LaneMask guarded;
    for (const unsigned lane : lanes) {
        if (fast.burst.dst_nexthop[lane].is_remote() &&
            access.rules().is_guarded(access.index_of(tenants[fast.sender_entry[lane]]))) {
            guarded.set(lane);
        }
    }
    return guarded;
}

}  // namespace

POSTHASTE_AVX2_AES void find_entries(FastBurst& fast) noexcept {
    if (fast.port.role == Role::fabric || fast.port.source_check == SourceCheck::off) {
        look_up_senders(fast, fast.open - fast.heartbeats);
    } else {
        for (const unsigned lane : fast.open - fast.runs) {
            fast.sender_entry[lane] = fast.sender_entry[fast.run_before(lane)];
        }
    }
    find_agent_routes(fast, fast.to_agents & fast.open);
}

POSTHASTE_AVX2_AES LaneMask forward_by_rights(FastBurst& fast,
                                              LaneMask lanes,
                                              Egress& egress) noexcept {
    const LaneMask done = egress.to_next_hops(check_rights(fast, lanes));
    fast.ids_found += done.count();
    return done;
}

POSTHASTE_AVX2_AES LaneMask check_rights(FastBurst& fast, LaneMask lanes) noexcept {
    const AccessTable& access = *fast.forwarding.access;
    const std::uint16_t* const tenants = fast.tables.fib.tenants();
    std::uint64_t may_send = 0;
    std::uint64_t may_answer = 0;
    for (const unsigned lane : lanes) {
        const std::uint64_t rights =
            access.rights(access.index_of(tenants[fast.sender_entry[lane]]),
                          access.index_of(tenants[fast.entry[lane]]));
        may_send |= (rights & AccessTable::kMaySend) << lane;
        may_answer |= rights / AccessTable::kMayAnswer << lane;
    }
    const LaneMask allowed(may_send);
    LaneMask left = lanes - allowed;
    if (const LaneMask answers = left & fast.to_agents; answers.any()) {
        left = (left - answers) | take_ways_back(fast, answers);
    }
    LaneMask one_way = allowed - LaneMask(may_answer);
    one_way |= guarded_for_far_providers(fast, (allowed & fast.anycast) - one_way);
    if (one_way.any()) {
        open_ways_back(fast, one_way);
    }
    fast.leave(left, SlowReason::access);
    return lanes - left;
}

}  // namespace posthaste::dataplane
