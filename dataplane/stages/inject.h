// SPDX-License-Identifier: BSD-3-Clause
// inject: handles the frames that the control thread passes to a worker to be sent or processed
// again. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/counters.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/punt.h"

namespace posthaste::dataplane {

// Queues an InjectKind::transmit frame in its port's transmit backlog. Returns false if the backlog
// was full; the frame is then freed.
bool transmit_injected(const Injected& item,
                       std::span<TxBacklog> tx,
                       WorkerCounters& counters) noexcept;

// `left` is a non-empty bit mask of the `items` that are not processed yet. Fills `burst`, in
// order, with those that have the same ingress port as the first of them, and clears their bits.
void take_resubmitted(Burst& burst,
                      std::span<const Injected> items,
                      LaneMask& left,
                      std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
