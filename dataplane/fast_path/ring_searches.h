// SPDX-License-Identifier: BSD-3-Clause
// RingSearches: sticky choices in the rings of provider sets without a layer, one in each lane.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/fast_path/routes.h"

namespace posthaste::dataplane {

struct RingSearches {
    // Of the RingKey, and ProviderRing::bits().
    Column position;
    Column salt;
    Column bits;
    std::array<const std::uint32_t*, kBurstMax> starts;  // of the key's bucket and the next ones
    std::array<const std::uint32_t*, kBurstMax> points;  // from the first of that bucket on

    // The result. RingPoint::kEnd: the points in the window are not enough to be sure.
    Column row;
    unsigned count = 0;
};

}  // namespace posthaste::dataplane
