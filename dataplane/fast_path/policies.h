// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path for content policies. They forward the messages that no policy acts
// on. Their reference is stages/policy.h, which reuses their scans for the other messages.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Leaves the open fragments to the stages, which examine them as parts of their message.
void leave_fragments(FastBurst& fast) noexcept;

// Scans these messages for the policies of the ingress port.
void scan_ingress(FastBurst& fast, LaneMask lanes) noexcept;

// Scans these messages for the policies of their egress ports.
void scan_egress(FastBurst& fast, LaneMask lanes, const Column& ports) noexcept;

// Counts the matches of the messages that the stages will not see.
void count_policy_matches(FastBurst& fast) noexcept;

}  // namespace posthaste::dataplane
