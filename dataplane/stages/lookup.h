// SPDX-License-Identifier: BSD-3-Clause
// Stages prefetch_lookups and lookup: find the routes of destination and source ids. The first
// prefetches their table lines for the whole burst, before lookup() reads any. So the memory reads
// overlap. Both run on the lcore.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/stages/capability_tables.h"
#include "dataplane/stages/flow_lookup.h"
#include "routing/lookup/resolver.h"

namespace posthaste::dataplane {

// The ids of a burst to look up, in the order they were added. Consecutive frames of one sender
// share one lookup. Owned by one worker; empty between bursts.
struct LookupBatch {
    static constexpr unsigned kMax = 2 * kBurstMax;

    // Indexed by position, the order in which ids were added.
    std::array<const routing::AgentId*, kMax> agent;
    std::array<std::uint64_t, kMax> hash;
    std::array<const routing::FibEntry*, kMax> found;
    std::array<routing::NextHop, kMax> hop;
    unsigned count = 0;

    // Indexed by lane.
    std::array<std::uint8_t, kBurstMax> destination;  // position of the lane's destination
    std::array<std::uint8_t, kBurstMax> sender;
    std::array<routing::AgentId, kBurstMax> capability;  // lookup key of the capability
    LaneMask with_destination;
    LaneMask with_sender;
    unsigned last_sender = kMax;  // position; kMax: none yet
};

// The id under which the Fib has the destination of a message.
[[nodiscard]] routing::AgentId destination_key(const routing::WireHeader& header) noexcept;

// Collects the destination id of each live lane and prefetches its table line. Source ids are added
// on ports that check sources, and for heartbeats. Sets to_capability and anycast.
//
// The capability of an anycast lane is looked up only after a flow cache miss. While most anycast
// lanes miss, it is added here already.
void prefetch_lookups(Burst& burst,
                      const PortView& port,
                      LookupBatch& lookups,
                      BurstFlows& flows,
                      routing::Resolver& resolver,
                      const CapabilityTables& tables) noexcept;

// Reads the flow cache, then looks up the collected ids and clears `lookups`. Sets dst_route,
// dst_nexthop, src_route and src_nexthop; a null route means unknown. For a lane to a capability
// without a flow cache hit, dst_route is the capability's entry.
void lookup(Burst& burst,
            LookupBatch& lookups,
            BurstFlows& flows,
            routing::Resolver& resolver,
            const CapabilityTables& tables) noexcept;

}  // namespace posthaste::dataplane
