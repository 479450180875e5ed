// SPDX-License-Identifier: BSD-3-Clause
// The steps of the fast path that concern senders. They accept what source_check() and check_tags()
// accept, and leave the other lanes to these stages.
#pragma once

#include "dataplane/fast_path/fast_burst.h"
#include "routing/identity/tag_batch.h"

namespace posthaste::dataplane {

// Checks that each sender may send from where its frames come from, once for each run.
POSTHASTE_AVX2_AES void check_senders(FastBurst& fast) noexcept;

// Verifies the tags of `lanes`, which are heartbeats or come from a port that wants tags. Sets
// their sender_slot.
POSTHASTE_AVX2_AES void verify_tags(FastBurst& fast,
                                    LaneMask lanes,
                                    routing::TagBatch& batch) noexcept;

}  // namespace posthaste::dataplane
