// SPDX-License-Identifier: BSD-3-Clause
// The stages for rate limits (routing/limits). Without limits, each costs one branch per burst.
#pragma once

#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/limits/rate_limits.h"

namespace posthaste::dataplane {

// Charges the messages of a received burst against the rate limits, unless the fast path has done
// so. Drops those that are over a limit.
void limit_rates(Burst& burst, const ForwardingState& forwarding, const routing::Fib& fib) noexcept;

// Charges a pub/sub frame against its sender's rate limits once per 64 recipients, so that the
// limits also bound the work of copying it.
void charge_copies(const Burst& burst,
                   unsigned lane,
                   std::size_t recipients,
                   const ForwardingState& forwarding,
                   const routing::Fib& fib) noexcept;

// Sends the error response for a frame that was dropped as rate_limited. These errors have a budget
// per agent, so that a flood does not use up the port's error rate.
void answer_over_limit(Burst& burst,
                       unsigned lane,
                       const ForwardingState& forwarding,
                       TxBacklog& tx) noexcept;

// For each forwarded message that asks for an ACK, lets its receiver send that ACK without a charge
// against the receiver's rate limit. Runs after resolve().
void allow_reports(const Burst& burst, const ForwardingState& forwarding) noexcept;

// If the pub/sub message at index `lane` asks for an ACK, lets each of `recipients` send that ACK
// without a charge against its rate limit.
void allow_reports(const Burst& burst,
                   unsigned lane,
                   std::span<const routing::FibEntry* const> recipients,
                   const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
