// SPDX-License-Identifier: BSD-3-Clause
// inject: the frames that the control thread gives to a worker. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/counters.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/punt.h"

namespace posthaste::dataplane {

// Queues a `transmit` frame in its port's backlog. False: the backlog was full, and the frame was
// freed.
bool transmit_injected(const Injected& item,
                       std::span<TxBacklog> tx,
                       WorkerCounters& counters) noexcept;

// Builds a burst, in order, from the `items` in `left` that have the same ingress port as the
// first, and removes them from `left`, which must not be empty.
void take_resubmitted(Burst& burst,
                      std::span<const Injected> items,
                      LaneMask& left,
                      std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
