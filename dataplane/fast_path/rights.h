// SPDX-License-Identifier: BSD-3-Clause
// The fast path's access checks (rights), for one burst.
//
// They pass the messages that an access rule allows, and replies for which an earlier message in
// the other direction has granted a reply permission (way back). All other messages are left to the
// slow path, which makes the final decision: it may refuse a message, or only count it if the rule
// is not enforced.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

POSTHASTE_AVX2_AES void prefetch_sender_tenants(const FastBurst& fast) noexcept;

// Sets `fast.sender_tenant`, also for unknown senders.
POSTHASTE_AVX2_AES void read_sender_tenants(FastBurst& fast) noexcept;

// Does so if it is not done yet, and prefetches the destinations' tenants. Leaves a message to the
// slow path if its sender is unknown. On a port without source checks, it also does so if a local
// agent's message arrives on a fabric port, or a remote agent's message on an edge port.
POSTHASTE_AVX2_AES void find_tenants(FastBurst& fast) noexcept;

// Enforces that a capability which is exclusive to one tenant is served only by that tenant. Leaves
// a message to the slow path if it names such a capability but is addressed to an agent outside
// that tenant. Returns the rest of `lanes`, whose destinations must have been found.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_owners(FastBurst& fast, LaneMask lanes) noexcept;

// Applies the access rules to messages whose destination was found, and returns those that pass.
// Grants their receivers a reply permission where the rules would deny a reply.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_rights(FastBurst& fast, LaneMask lanes) noexcept;

// If the ingress port has content policies, leaves a request to the slow path when no provider's
// access rule accepts its sender: check_access() must reject it before a policy sees it. Returns
// the rest of `lanes`.
[[nodiscard]] LaneMask leave_unwanted(FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
