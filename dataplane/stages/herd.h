// SPDX-License-Identifier: BSD-3-Clause
// The stages for a herd: more agents must register at once than the control thread can serve.
//
// Their answers do not count against the port's error rate. That is far too low for a herd, and a
// client without an answer repeats its request every few hundred milliseconds.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/punt_ring.h"
#include "routing/base/counter.h"
#include "routing/base/retry_schedule.h"
#include "routing/identity/session_keys.h"

namespace posthaste::dataplane {

// The herd of one port. All workers share it.
struct Herd {
    routing::RetrySchedule schedule;
    routing::RetrySchedule overflow;  // limits the answers once `schedule` is full
    // For the control thread: when the last who was turned away may come back, modulo 2^32.
    routing::Counter back_at_ms;
};

// Runs before punt(). While half of the ring is in use, a register that only asks for a cookie is
// dropped as punt_full. The other half is for those that have one, so that begun work is finished.
void turn_away_newcomers(Burst& burst, const PuntRing& registrations) noexcept;

// Runs before answer(), and sets `answered`. A register or deregister that found no room is told
// when to come back. A heartbeat whose session key has ended is told to register again.
void answer_herd(Burst& burst,
                 const ForwardingState& forwarding,
                 const routing::SessionKeys& keys,
                 Herd& herd,
                 TxBacklog& tx) noexcept;

}  // namespace posthaste::dataplane
