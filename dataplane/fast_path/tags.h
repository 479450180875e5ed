// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path for authentication tags. They accept what check_tags() accepts. They
// process heartbeats, and all frames from a port that requires tags. Each step prefetches what the
// next step reads.
#pragma once

#include "dataplane/fast_path/fast_burst.h"
#include "routing/identity/tag_batch.h"

namespace posthaste::dataplane {

// The steps of tag verification. Call them in this order, for frames whose sender has been found.
POSTHASTE_AVX2_AES void prefetch_slots(const FastBurst& fast, LaneMask lanes) noexcept;
POSTHASTE_AVX2_AES void prefetch_keys(FastBurst& fast, LaneMask lanes) noexcept;
POSTHASTE_AVX2_AES void verify_tags(FastBurst& fast,
                                    LaneMask lanes,
                                    routing::TagBatch& batch) noexcept;

}  // namespace posthaste::dataplane
