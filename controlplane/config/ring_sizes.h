// SPDX-License-Identifier: BSD-3-Clause
// The sizes of the rings between the workers and the control thread.
//
// One thread serves them all, so their total need not grow with the workers: ring_budget limits
// it. Two kinds keep their full size, because a whole burst may pass through one of them: each
// registration ring, and the inject ring of worker 0, which sends the control thread's own frames.
#pragma once

#include <cstdint>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// All in frames.
struct RingSizes {
    std::uint32_t resolution = 0;      // each punt ring for neighbours, held frames, capabilities
    std::uint32_t further_inject = 0;  // the inject ring of each worker except the first
    std::uint64_t punt_total = 0;      // of all workers; an upper bound, like the next one
    std::uint64_t inject_total = 0;
};

[[nodiscard]] RingSizes ring_sizes(const DataplaneConfig& dataplane);

}  // namespace posthaste::controlplane
