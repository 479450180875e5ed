// SPDX-License-Identifier: BSD-3-Clause
// The pipeline stages for detours: routes to another router through one intermediate router, used
// while the direct path is down (routing/frame/detour.h).
//
// The router at the start of a detour needs no stage: its adjacency for the destination router
// points to the intermediate router, and holds the label that names the destination.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/lookup/fib.h"

namespace posthaste::dataplane {

// At the intermediate router of a detour: forwards frames that are marked as detoured to the router
// that their label names. It does no agent lookup and applies no policy, so the outcome is the same
// as on the direct path. `tx` is indexed by port.
void pass_detours(Burst& burst,
                  const ForwardingState& forwarding,
                  const routing::RouterMask& routers,
                  std::span<TxBacklog> tx) noexcept;

// At the destination router of a detour: marks an error frame as detoured, if it goes back to the
// intermediate router and this router's own route to the error's receiver also leads through there.
// The intermediate router then needs no route to that agent. burst.frame[lane] already holds the
// error, but burst.view[lane] still describes the dropped frame.
void return_by_detour(Burst& burst,
                      unsigned lane,
                      const ForwardingState& forwarding,
                      const routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
