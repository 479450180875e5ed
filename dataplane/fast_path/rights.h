// SPDX-License-Identifier: BSD-3-Clause
// Rights: the step of the fast path for access rules. It serves one burst.
//
// It passes messages that a rule allows, and answers on an open way back. It leaves all others to
// the stages, which refuse or count them.
#pragma once

#include "dataplane/fast_path/egress.h"
#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Finds the entries of all senders, and the routes of messages to agents. It prefetches their
// tenants. After check_senders().
POSTHASTE_AVX2_AES void find_entries(FastBurst& fast) noexcept;

// In place of Egress::to_agents(), after find_entries().
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask forward_by_rights(FastBurst& fast,
                                                            LaneMask lanes,
                                                            Egress& egress) noexcept;

// For lanes with a dst_nexthop and its entry. Returns those that pass, and opens their ways back.
[[nodiscard]] POSTHASTE_AVX2_AES LaneMask check_rights(FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
