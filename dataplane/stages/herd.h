// SPDX-License-Identifier: BSD-3-Clause
// Admission control for a thundering herd, when more agents register at once than the control
// thread can serve.
//
// These responses do not count against the port's error rate. That limit is far too low for a herd,
// and a client without a response retries every few hundred milliseconds.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/punt_ring.h"
#include "routing/base/counter.h"
#include "routing/base/retry_schedule.h"
#include "routing/identity/session_keys.h"

namespace posthaste::dataplane {

// The retry schedule of one port. All workers share it.
struct Herd {
    routing::RetrySchedule schedule;
    routing::RetrySchedule overflow;  // limits the responses once `schedule` is full
    // When the last rejected agent may retry, in ms modulo 2^32. Workers write it, and the control
    // thread reads it.
    routing::Counter back_at_ms;
};

// Runs before punt(). Once the registration ring is half full and the port has used its reserved
// slots, drops registrations that only ask for a cookie, as punt_full. The other half of the ring
// is for registrations that have a cookie, so that handshakes in progress can finish.
void turn_away_newcomers(Burst& burst, const PuntRing& registrations) noexcept;

// Runs before answer(), and sets `answered`. A register or deregister frame that found the ring
// full is told when to retry. A heartbeat whose session key is no longer valid is told to register
// again.
void answer_herd(Burst& burst,
                 const ForwardingState& forwarding,
                 const routing::SessionKeys& keys,
                 Herd& herd,
                 TxBacklog& tx) noexcept;

}  // namespace posthaste::dataplane
