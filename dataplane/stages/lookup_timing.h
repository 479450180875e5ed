// SPDX-License-Identifier: BSD-3-Clause
// Times a single lookup and its steps, for `show lookup` and the metrics. Bursts look up their ids
// together and overlap the waits for memory, so their time cannot be divided by kind of answer.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/coarse_clock.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Looks up the destination of the burst's first frame. False: that is no message. Call it before
// the the pipeline brings the id's table line into the CPU cache. Now and then it also times the
// steps that the id does not need, so that each step has times.
[[nodiscard]] bool time_lookup(const Burst& burst,
                               const PortView& port,
                               const routing::Fib& fib,
                               const routing::NegativeCache& negatives,
                               routing::LookupCounters& counters,
                               const CoarseClock& clock) noexcept;

}  // namespace posthaste::dataplane
