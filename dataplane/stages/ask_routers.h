// SPDX-License-Identifier: BSD-3-Clause
// ask_routers: asks other routers for destinations that have no usable route here. Runs on the
// lcore.
//
// resolve() and capability() mark the lanes in Burst::unrouted. The ids go to the control thread
// over a ring, and it sends the query. The NegativeCache keeps the same id from being queried again
// within its TTL, however many frames are for it.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/stages/spsc_ring.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Counts a NegativeCache hit, unless the lookup found a stale route and so counts as found.
inline void count_negative_hit(const Burst& burst,
                               unsigned lane,
                               routing::LookupCounters& counters) noexcept {
    if (burst.dst_route[lane] == nullptr) {
        counters.hit_negative.add(1);
    }
}

// Run it before the marked lanes are rewritten or answered. A full ring loses the query.
void ask_routers(const Burst& burst,
                 routing::NegativeCache& negatives,
                 SpscRing<routing::AgentId>& discovery_ring,
                 routing::LookupCounters& counters) noexcept;

}  // namespace posthaste::dataplane
