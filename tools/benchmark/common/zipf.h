// SPDX-License-Identifier: BSD-3-Clause
// Random numbers by Zipf's law.
#pragma once

#include <cmath>
#include <cstdint>

#include "routing/base/mix.h"

namespace posthaste::tools {

// Number k, below `count`, has a share in proportion to (k + 1)^-0.99. Draws from the continuous
// density by inversion, then rejects what the whole numbers have too much.
[[nodiscard]] inline std::uint32_t zipf_below(std::uint32_t count, std::uint64_t random) {
    constexpr double kRest = 1 - 0.99;
    const auto area = [](double from, double to) {
        return (std::pow(to, kRest) - std::pow(from, kRest)) / kRest;
    };
    const auto unit = [&random] {
        random = routing::mix(random + 1);
        return static_cast<double>(random >> 11) * 0x1p-53;
    };
    while (true) {
        const double rank =
            std::floor(std::pow(1 + kRest * unit() * area(1, count + 1.0), 1 / kRest));
        if (rank <= count &&
            unit() * area(rank, rank + 1) <= std::pow(rank, kRest - 1) * area(1, 2)) {
            return static_cast<std::uint32_t>(rank) - 1;
        }
    }
}

}  // namespace posthaste::tools
