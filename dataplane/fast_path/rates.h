// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path for ports with rate limits. They must behave like stages/rate_limit.h.
#pragma once

#include "dataplane/fast_path/fast_burst.h"
#include "routing/limits/deferred_credit.h"
#include "routing/limits/rate_limits.h"

namespace posthaste::dataplane {

// Charges the messages that are still on the fast path to their senders' rate limits. Call after
// check_senders(). A message over a limit is dropped, or left to the slow path if its sender must
// get an error.
POSTHASTE_AVX2_AES void charge_senders(FastBurst& fast, const routing::RateLimits& limits) noexcept;

// Gives the receivers of these forwarded messages credit, with which their ACKs are exempt from
// rate limits.
POSTHASTE_AVX2_AES void credit_receivers(FastBurst& fast,
                                         LaneMask messages,
                                         const routing::RateLimits& limits,
                                         routing::DeferredCredit& deferred) noexcept;

}  // namespace posthaste::dataplane
