// SPDX-License-Identifier: BSD-3-Clause
// RingSearches: the inputs and results of vectorized hash ring searches, one per sticky selection.
// Only for provider sets without a layer of later changes (see ProviderSet::differs_from_base()).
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

    // Result: the provider's row in its ProviderRun. RingPoint::kEnd: the ProviderRing::kWindow
    // points that were compared do not decide the search.
    Column row;
    unsigned count = 0;
};

}  // namespace posthaste::dataplane
