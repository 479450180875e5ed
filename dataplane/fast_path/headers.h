// SPDX-License-Identifier: BSD-3-Clause
// The first step of the fast path: the checks of parse_frame() that concern messages and
// heartbeats.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Leaves all other lanes to the stages, sorts these by kind, and prefetches the routes of their
// senders. Checksums and sources are checked by later steps.
//
// The steps may read the first 258 bytes of a buffer, whatever the length of the frame.
POSTHASTE_AVX2_AES void check_headers(FastBurst& fast) noexcept;

}  // namespace posthaste::dataplane
