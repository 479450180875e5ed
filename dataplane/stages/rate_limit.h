// SPDX-License-Identifier: BSD-3-Clause
// The stages of the rate limits (routing/limits). Without limits, each costs a burst one branch.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/limits/rate_limits.h"

namespace posthaste::dataplane {

// Charges the messages of a received burst, unless the fast path has done so. Drops those that are
// over a limit.
void limit_rates(Burst& burst, const ForwardingState& forwarding, const routing::Fib& fib) noexcept;

// A frame to all counts once for each 64 recipients, so that a limit also bounds its copies.
void charge_copies(const Burst& burst,
                   unsigned lane,
                   std::size_t recipients,
                   const ForwardingState& forwarding,
                   const routing::Fib& fib) noexcept;

// For a lane that is dropped as rate_limited. These errors have a budget for each agent, so that a
// flood does not use up the errors of the port.
void answer_over_limit(Burst& burst,
                       unsigned lane,
                       const ForwardingState& forwarding,
                       TxBacklog& tx) noexcept;

// After `resolve`: lets the receivers of the live lanes report them.
void allow_reports(const Burst& burst, const ForwardingState& forwarding) noexcept;

// The same for the recipients of the copies of one lane.
void allow_reports(const Burst& burst,
                   unsigned lane,
                   std::span<const routing::FibEntry* const> recipients,
                   const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
