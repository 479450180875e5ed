// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path for content policies. They forward the messages that no policy acts
// on. They must behave like the stages in stages/policy.h, which handle the other messages and
// reuse the scan results.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Hands the fragments in `fast.open` over to the stages, which examine each fragment as part of its
// whole message.
void leave_fragments(FastBurst& fast) noexcept;

// Scans these messages for the policies of the ingress port.
void scan_ingress(FastBurst& fast, LaneMask lanes) noexcept;

// Scans these messages for the policies of their egress ports.
void scan_egress(FastBurst& fast, LaneMask lanes, const Column& ports) noexcept;

// Counts the matches of the messages that the stages will not see.
void count_policy_matches(FastBurst& fast) noexcept;

}  // namespace posthaste::dataplane
