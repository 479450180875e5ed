// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path for heartbeats. It must behave like the `heartbeat` stage.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Renews the senders' leases, and turns the heartbeats into acks in place. `lanes` must have passed
// verify_tags(). Returns the answered heartbeats, and leaves the others to the slow path.
[[nodiscard]] LaneMask answer_heartbeats(FastBurst& fast,
                                         LaneMask lanes,
                                         routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
