// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path that verifies IPv4 and UDP checksums, by the rules of parse_frame().
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Completes partial checksums, and leaves frames with a wrong one to the stages.
//
// It also prefetches the routes of destinations that are agents. A CPU has few prefetches under way
// at a time, so it would wait in a loop that does nothing else.
POSTHASTE_AVX2_AES void verify_checksums(FastBurst& fast) noexcept;

}  // namespace posthaste::dataplane
