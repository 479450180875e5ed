// SPDX-License-Identifier: BSD-3-Clause
// The stages for rate limits (routing/limits). Without limits, each costs one branch per burst.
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

// Charges a pub/sub frame once per 64 recipients, so that a limit also bounds its copies.
void charge_copies(const Burst& burst,
                   unsigned lane,
                   std::size_t recipients,
                   const ForwardingState& forwarding,
                   const routing::Fib& fib) noexcept;

// Sends the error for a lane that was dropped as rate_limited. These errors have a budget per
// agent, so that a flood does not use up the port's error rate.
void answer_over_limit(Burst& burst,
                       unsigned lane,
                       const ForwardingState& forwarding,
                       TxBacklog& tx) noexcept;

// Gives the rate-limited receivers of the live lanes credit to send ACKs. Runs after `resolve`.
void allow_reports(const Burst& burst, const ForwardingState& forwarding) noexcept;

// Gives ACK credit to the rate-limited recipients of one lane's copies.
void allow_reports(const Burst& burst,
                   unsigned lane,
                   std::span<const routing::FibEntry* const> recipients,
                   const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
