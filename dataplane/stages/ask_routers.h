// SPDX-License-Identifier: BSD-3-Clause
// ask_routers: asks other routers for destinations that have no usable route here. Runs on the
// lcore.
//
// resolve() and capability() put such frames in Burst::unrouted. Their destination ids go over a
// ring to the control thread, which sends the query. The NegativeCache keeps the same id from being
// queried again within its TTL, however many frames are for it.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/stages/spsc_ring.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Counts a NegativeCache hit for the frame's destination. Skips a frame whose lookup returned a
// stale route, because that lookup is already counted as successful.
inline void count_negative_hit(const Burst& burst,
                               unsigned lane,
                               routing::LookupCounters& counters) noexcept {
    if (burst.dst_route[lane] == nullptr) {
        counters.hit_negative.add(1);
    }
}

// Requests route queries for the destinations of the frames in Burst::unrouted. Call it before
// those frames are rewritten or turned into errors. If the ring to the control thread is full, the
// query is lost.
void ask_routers(const Burst& burst,
                 routing::NegativeCache& negatives,
                 SpscRing<routing::AgentId>& discovery_ring,
                 routing::LookupCounters& counters) noexcept;

}  // namespace posthaste::dataplane
