// SPDX-License-Identifier: BSD-3-Clause
// The stages' part in detours (routing/frame/detour.h). The router at the start of a detour needs
// no stage of its own: the adjacency of the far router leads to the one in between, and has the
// label.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/lookup/fib.h"

namespace posthaste::dataplane {

// At the router in between: sends marked frames on to the router that their label names. It looks
// nothing up and applies no policy, so a message has the same fate as on the direct path. `tx` by
// port.
void pass_detours(Burst& burst,
                  const ForwardingState& forwarding,
                  const routing::RouterMask& routers,
                  std::span<TxBacklog> tx) noexcept;

// At the far router: marks an error that goes back to the router in between, if that is also this
// router's way to the agent. The router in between then needs no route to the agent. The lane's
// frame is the error, and its view that of the dropped frame.
void return_by_detour(Burst& burst,
                      unsigned lane,
                      const ForwardingState& forwarding,
                      const routing::Fib& fib) noexcept;

}  // namespace posthaste::dataplane
