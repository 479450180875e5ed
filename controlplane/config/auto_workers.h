// SPDX-License-Identifier: BSD-3-Clause
// The rules of `workers = auto`. The router and `posthastectl doctor` both apply them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <set>
#include <vector>

namespace posthaste::controlplane {

// The value of `workers` between reading `auto` and resolving it.
inline constexpr unsigned kAutoWorkers = 0;

// One worker for each listed core except the control thread's, and at least one.
[[nodiscard]] inline unsigned workers_for_cores(const std::vector<unsigned>& cores) {
    const std::set<unsigned> distinct(cores.begin(), cores.end());
    return static_cast<unsigned>(std::max<std::size_t>(distinct.size(), 2) - 1);
}

// Whether `workers` and `queues` default to auto in a file that gives no number of workers. They
// do if a single worker would leave dedicated cores without a thread.
[[nodiscard]] inline bool defaults_to_auto(const std::vector<unsigned>& cores, bool share_cores) {
    return !share_cores && workers_for_cores(cores) > 1;
}

}  // namespace posthaste::controlplane
