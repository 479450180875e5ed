// SPDX-License-Identifier: BSD-3-Clause
// Pools: the buffers of received frames, and those of the control thread's own frames.
#pragma once

#include <cstdint>
#include <string>
#include <tl/expected.hpp>

#include "controlplane/config/memory_plan.h"
#include "dataplane/ports/pool.h"

namespace posthaste::controlplane {

struct Pools {
    [[nodiscard]] static tl::expected<Pools, std::string> open(const MemoryPlan& plan);

    dataplane::Mempool frames;
    dataplane::Mempool control;
    // Bytes allocated from DPDK, as DPDK reports them.
    std::uint64_t frames_bytes = 0;
    std::uint64_t control_bytes = 0;
};

}  // namespace posthaste::controlplane
