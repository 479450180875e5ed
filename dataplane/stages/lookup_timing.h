// SPDX-License-Identifier: BSD-3-Clause
// Times a single lookup, for the metrics. Bursts look up their ids together and overlap the waits
// for memory, so their time cannot be divided by kind of answer.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/coarse_clock.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/resolver.h"

namespace posthaste::dataplane {

// Looks up the destination of the burst's first frame, if that is a message. Call it before the
// pipeline brings the id's table line into the CPU cache.
void time_lookup(const Burst& burst,
                 const PortView& port,
                 routing::Resolver& resolver,
                 const CoarseClock& clock) noexcept;

}  // namespace posthaste::dataplane
