// SPDX-License-Identifier: BSD-3-Clause
// Admission control for a thundering herd, when more agents register at once than the control
// thread can serve.
//
// Workers tell the rejected agents when to retry. These responses do not count against the port's
// error rate limit. That limit is far too low for a herd, and a client without a response retries
// every few hundred milliseconds.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/punt_ring.h"
#include "routing/base/counter.h"
#include "routing/base/retry_schedule.h"
#include "routing/identity/session_keys.h"

namespace posthaste::dataplane {

// Assigns retry times to the agents whose registration was rejected on one port. All workers share
// it.
struct Herd {
    routing::RetrySchedule schedule;
    routing::RetrySchedule overflow;  // rate-limits responses once `schedule` has no time left
    // When the last rejected agent may retry, in ms modulo 2^32. Workers write it, and the control
    // thread reads it.
    routing::Counter back_at_ms;
};

// Drops registrations that only ask for a cookie (the first step of the handshake), as punt_full.
// It does so once the ring `registrations` is half full and the port has used the ring slots
// reserved for it. The other half of the ring is for registrations that have a cookie, so that
// handshakes in progress can finish. Runs before punt().
void turn_away_newcomers(Burst& burst, const PuntRing& registrations) noexcept;

// Turns two kinds of dropped frames into error responses, and adds them to Burst::answered. If a
// register or deregister frame found the ring to the control thread full, its sender is told when
// to retry. If a heartbeat's session key is no longer valid, its sender is told to register again.
// Runs before answer().
void answer_herd(Burst& burst,
                 const ForwardingState& forwarding,
                 const routing::SessionKeys& keys,
                 Herd& herd,
                 TxBacklog& tx) noexcept;

}  // namespace posthaste::dataplane
