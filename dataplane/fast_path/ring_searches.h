// SPDX-License-Identifier: BSD-3-Clause
// RingSearches: the inputs and results of a vectorized search for sticky selections, one per lane.
// Only for provider sets that do not differ from their base ring.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/fast_path/routes.h"

namespace posthaste::dataplane {

struct RingSearches {
    // The RingKey's position and salt, and ProviderRing::bits().
    Column position;
    Column salt;
    Column bits;
    std::array<const std::uint32_t*, kBurstMax> starts;  // bucket starts, from the key's bucket on
    std::array<const std::uint32_t*, kBurstMax> points;  // ring points, from that bucket on

    // Result: the provider's row. RingPoint::kEnd: the window has too few points to decide.
    Column row;
    unsigned count = 0;
};

}  // namespace posthaste::dataplane
