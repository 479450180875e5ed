// SPDX-License-Identifier: BSD-3-Clause
// Times a single lookup and its steps, for `show lookup` and the metrics. Bursts look up their ids
// together and overlap the waits for memory, so their time cannot be attributed to each kind of
// lookup result.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/coarse_clock.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Times the route lookup for the destination of the burst's first frame. Returns false if that
// frame is not a message. Call it before the pipeline brings the id's hash table bucket into the
// CPU cache. A lookup normally ends at the first table that has the id; one call in 16 also times
// the later tables, so that each has samples.
[[nodiscard]] bool time_lookup(const Burst& burst,
                               const PortView& port,
                               const routing::Fib& fib,
                               const routing::NegativeCache& negatives,
                               routing::LookupCounters& counters,
                               const CoarseClock& clock) noexcept;

}  // namespace posthaste::dataplane
