// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path for content policies. A message stays on the fast path if no policy
// acts on it. The slow path (stages/policy.h) handles the other messages, and reuses the scan
// results. Both must behave alike.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Hands all message fragments that are still on the fast path over to the slow path, which applies
// policies to a fragment as part of its whole message.
void leave_fragments(FastBurst& fast) noexcept;

// Scans these messages for the policies of the ingress port.
void scan_ingress(FastBurst& fast, LaneMask lanes) noexcept;

// Scans these messages for the policies of their egress ports.
void scan_egress(FastBurst& fast, LaneMask lanes, const Column& ports) noexcept;

// Counts the policy rule matches of the messages that will not pass through the slow path's
// corresponding policy stage.
void count_policy_matches(FastBurst& fast) noexcept;

}  // namespace posthaste::dataplane
