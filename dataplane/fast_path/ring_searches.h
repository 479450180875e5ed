// SPDX-License-Identifier: BSD-3-Clause
// RingSearches: the inputs and results of vectorized hash ring searches, one per message with the
// sticky strategy. Not for a provider set that has had providers added or removed since its ring
// was built (see ProviderSet::differs_from_base()).
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/fast_path/routes.h"

namespace posthaste::dataplane {

struct RingSearches {
    // For each search: the position and salt of its RingKey, and log2 of its ring's bucket count.
    Column position;
    Column salt;
    Column bits;
    // Points into the ring's table of bucket start indexes, at the bucket that contains the key.
    std::array<const std::uint32_t*, kBurstMax> starts;
    // Points into the ring's array of points, at the first point of the key's bucket.
    std::array<const std::uint32_t*, kBurstMax> points;

    // Result: the index of the selected provider in its set. RingPoint::kEnd: comparing
    // ProviderRing::kWindow ring points was not enough, so the caller must do a full search.
    Column row;
    unsigned count = 0;
};

}  // namespace posthaste::dataplane
