// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path for heartbeats. It must behave like the `heartbeat` stage.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Renews the leases of heartbeats that passed verify_tags(), and turns them into acks in place.
// Returns the answered lanes, and leaves the others to the stages.
[[nodiscard]] LaneMask answer_heartbeats(FastBurst& fast,
                                         LaneMask lanes,
                                         routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
