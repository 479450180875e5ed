// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path for heartbeats. The stage `heartbeat` is its reference.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// For lanes that have passed verify_tags(). Renews their leases and turns them into acks, in place.
// Returns those lanes, and leaves the others to the stages.
[[nodiscard]] LaneMask answer_heartbeats(FastBurst& fast,
                                         LaneMask lanes,
                                         routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
