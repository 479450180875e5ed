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

// Puts a frame of the kind `transmit` into the backlog of its port. False: that was full, and the
// frame is freed.
bool transmit_injected(const Injected& item,
                       std::span<TxBacklog> tx,
                       WorkerCounters& counters) noexcept;

// Makes a burst of those frames among `left` that came by the same port as the first one, in their
// order. They leave `left`, which must not be empty.
void take_resubmitted(Burst& burst,
                      std::span<const Injected> items,
                      LaneMask& left,
                      std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
