// SPDX-License-Identifier: BSD-3-Clause
// The options of a Worker, the Fib and the pool of frames, from a configuration.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/memory_plan.h"
#include "dataplane/burst/coarse_clock.h"
#include "dataplane/ports/pool.h"
#include "dataplane/ports/port.h"
#include "dataplane/worker.h"
#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

// The queues of an open device, as plain values.
struct DeviceQueues {
    std::uint16_t rx_queues = 1;
    std::uint32_t rx_ring_frames = 0;
    std::vector<dataplane::TxAssignment> tx{};      // by worker
    std::vector<int> sockets{};                     // empty: the device must be polled
    std::vector<std::vector<int>> queue_sockets{};  // instead, by receive queue
    bool has_descriptor_status = false;
};

[[nodiscard]] DeviceQueues device_queues(const dataplane::Port& port, unsigned workers);

[[nodiscard]] dataplane::PoolOptions frame_pool_options(const MemoryPlan& plan);

// A clock that begins now. Needs EAL.
[[nodiscard]] dataplane::CoarseClock start_clock();

// The options that all workers have in common, with a random seed. The caller adds the clock and
// the pool, and calls assign_queues().
[[nodiscard]] dataplane::WorkerOptions worker_options(const Config& config);

// Makes `options` those of worker `id`: sets its queues, and the sockets on which it can sleep.
// `devices` is indexed by port.
void assign_queues(dataplane::WorkerOptions& options,
                   unsigned id,
                   const Config& config,
                   std::span<const DeviceQueues> devices);

// With a random key. `plan` is plan_memory(config).
[[nodiscard]] routing::FibOptions fib_options(const Config& config, const MemoryPlan& plan);

}  // namespace posthaste::controlplane
