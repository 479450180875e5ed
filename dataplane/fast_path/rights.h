// SPDX-License-Identifier: BSD-3-Clause
// Rights: the step of the fast path for access rules. It serves one burst.
//
// It passes messages that a rule allows, and answers on an open way back. It leaves all others to
// the stages, which refuse or count them.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Finds the tenants of the senders, and prefetches those of the destinations. Where check_senders()
// has not looked, it leaves messages from unknown senders, and from those that cannot be behind
// this kind of port.
POSTHASTE_AVX2_AES void find_tenants(FastBurst& fast) noexcept;

// For lanes whose destination was found. Leaves those that go to a foreign provider of an exclusive
// capability, and returns the others.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_owners(FastBurst& fast, LaneMask lanes) noexcept;

// For lanes whose destination was found. Returns those that pass, and opens their ways back.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_rights(FastBurst& fast, LaneMask lanes) noexcept;

// For requests that have no provider yet. On a port with ingress policies, check_access() rejects
// those that no provider accepts before a policy sees them. Returns the other lanes.
[[nodiscard]] LaneMask leave_unwanted(FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
