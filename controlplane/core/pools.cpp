// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/pools.h"

#include <utility>

#include "controlplane/memory/process_memory.h"
#include "controlplane/workers/worker_options.h"

namespace posthaste::controlplane {

tl::expected<Pools, std::string> Pools::open(const MemoryPlan& plan) {
    Pools pools;
    std::uint64_t before = eal_memory().taken;
    auto frame = dataplane::create_pool(frame_pool_options(plan));
    if (!frame.has_value()) {
        return tl::unexpected(frame.error());
    }
    pools.frames = std::move(*frame);
    pools.frames_bytes = eal_memory().taken - before;
    dataplane::PoolOptions own;
    own.name = "control";
    own.mbufs = plan.control_mbufs;
    own.cache = 0;
    own.mtu = plan.mtu;
    before = eal_memory().taken;
    auto control = dataplane::create_pool(own);
    if (!control.has_value()) {
        return tl::unexpected(control.error());
    }
    pools.control = std::move(*control);
    pools.control_bytes = eal_memory().taken - before;
    return pools;
}

}  // namespace posthaste::controlplane
