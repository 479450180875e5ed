// SPDX-License-Identifier: BSD-3-Clause
// The pipeline stages for detours (routing/frame/detour.h).
//
// The router at the start of a detour needs no stage: its adjacency for the destination router
// points to the intermediate router, and carries the label.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/lookup/fib.h"

namespace posthaste::dataplane {

// At the intermediate router: forwards frames that carry a detour mark to the router that their
// label names. It does no lookup and applies no policy, so the outcome is the same as on the direct
// path. `tx` is indexed by port.
void pass_detours(Burst& burst,
                  const ForwardingState& forwarding,
                  const routing::RouterMask& routers,
                  std::span<TxBacklog> tx) noexcept;

// At the destination router: adds a detour mark to an error frame that returns to the intermediate
// router, if this router's own path to the agent also leads through that router. The intermediate
// router then needs no route to the agent. The lane's frame is the error, but its view still
// describes the dropped frame.
void return_by_detour(Burst& burst,
                      unsigned lane,
                      const ForwardingState& forwarding,
                      const routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
