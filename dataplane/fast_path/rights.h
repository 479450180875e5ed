// SPDX-License-Identifier: BSD-3-Clause
// The fast path's access checks (rights), for one burst.
//
// They pass messages that a rule allows, and replies that have a reply permission (way back). All
// others are left to the stages, which deny or count them.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Sets sender_tenant, and prefetches the destinations' tenants. Hands a message over to the stages
// if its sender is unknown. Where checks_sources() is false, the sender must also be remote if the
// ingress port is a fabric port, and local otherwise.
POSTHASTE_AVX2_AES void find_tenants(FastBurst& fast) noexcept;

// Enforces exclusive capabilities for lanes whose destination was found. Leaves to the stages those
// whose provider is not in the owning tenant, and returns the others.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_owners(FastBurst& fast, LaneMask lanes) noexcept;

// Applies the access rules to lanes whose destination was found. Returns the lanes that pass, and
// grants the reply permissions that they need.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_rights(FastBurst& fast, LaneMask lanes) noexcept;

// If the port has ingress policies, hands over to the stages the requests that the access rules of
// all providers deny: check_access() must reject them before a policy sees them. Returns the other
// lanes.
[[nodiscard]] LaneMask leave_unwanted(FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
