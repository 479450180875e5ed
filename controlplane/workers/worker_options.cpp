// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/workers/worker_options.h"

#include <rte_cycles.h>

#include <algorithm>
#include <set>
#include <vector>

#include "controlplane/config/port_devices.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/config/ring_sizes.h"
#include "dataplane/burst/tsc.h"
#include "dataplane/ports/drivers.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::controlplane {

namespace {

// The sockets on which an idle worker can sleep. Empty if it must poll a port, or if other
// workers pass it frames to send.
std::vector<int> sockets_of(const dataplane::WorkerOptions& worker,
                            std::span<const DeviceQueues> devices) {
    const bool is_handed_frames = std::ranges::any_of(
        worker.tx, [](const dataplane::TxQueue& tx) { return tx.owner && tx.handoff != nullptr; });
    std::set<int> sockets;  // queues of one port may share them
    for (const dataplane::RxQueue& queue : worker.rx) {
        const DeviceQueues& device = devices[queue.port];
        const std::vector<int>& of_port =
            device.queue_sockets.empty() ? device.sockets : device.queue_sockets[queue.queue];
        if (of_port.empty() || is_handed_frames) {
            return {};
        }
        sockets.insert(of_port.begin(), of_port.end());
    }
    return {sockets.begin(), sockets.end()};
}

std::vector<dataplane::VlanPort> further_ports(const Config& config, std::size_t owner) {
    std::vector<dataplane::VlanPort> ports;
    for (std::size_t port = 0; port < config.ports.size(); ++port) {
        if (port != owner && device_port_of(config, port) == owner) {
            ports.push_back({static_cast<std::uint16_t>(port), config.ports[port].vlan});
        }
    }
    return ports;
}

}  // namespace

DeviceQueues device_queues(const dataplane::Port& port, unsigned workers) {
    const dataplane::Habits& habits = dataplane::traits_of(port.driver()).habits;
    DeviceQueues queues{.rx_queues = port.rx_queues(),
                        .rx_ring_frames = port.rx_ring_frames(),
                        .sockets = port.sockets(),
                        .queue_sockets = port.queue_sockets(),
                        .has_descriptor_status = habits.has_descriptor_status};
    for (unsigned worker = 0; worker < workers; ++worker) {
        queues.tx.push_back(port.tx_assignment(worker));
    }
    return queues;
}

dataplane::CoarseClock start_clock() {
    dataplane::CoarseClock clock;
    clock.origin_tsc = dataplane::read_tsc();
    clock.cycles_per_ms = std::max<std::uint64_t>(rte_get_tsc_hz() / 1'000, 1);
    return clock;
}

dataplane::WorkerOptions worker_options(const Config& config) {
    dataplane::WorkerOptions options;
    options.burst = config.dataplane.burst;
    options.tx_backlog = config.dataplane.tx_backlog;
    options.punt_ring = config.dataplane.punt_ring;
    options.inject_ring = config.dataplane.inject_ring;
    options.conversations = config.capabilities.conversations;
    options.conversation_seed = routing::KeyHash::random_key().words[0];
    options.idle_sleep_us = config.dataplane.idle_sleep_us;
    options.shares_core = config.eal.share_cores;
    options.negative_ttl_ms = config.lookup.negative_ttl_ms;
    options.negative_entries = plan_memory(config).negative_entries;
    // So the control thread gets as many samples from many workers as from one.
    options.cache_sample_ms = config.dataplane.workers;
    options.shed = config.dataplane.shed;
    return options;
}

void assign_queues(dataplane::WorkerOptions& options,
                   unsigned id,
                   const Config& config,
                   std::span<const DeviceQueues> devices) {
    options.id = id;
    if (config.dataplane.ring_budget != 0) {
        const RingSizes rings = ring_sizes(config.dataplane);
        options.resolution_ring_max = rings.resolution;
        options.inject_ring = id == 0 ? config.dataplane.inject_ring : rings.further_inject;
    }
    options.rx.clear();
    options.tx.clear();
    for (std::size_t port = 0; port < devices.size(); ++port) {
        const DeviceQueues& device = devices[port];
        const std::uint16_t queues = config.ports[port].parent.empty() ? device.rx_queues : 0;
        for (std::uint16_t queue = 0; queue < queues; ++queue) {
            if (owner_of(config.ports[port], queue, config.dataplane.workers) == id) {
                options.rx.push_back({static_cast<std::uint16_t>(port),
                                      queue,
                                      device.rx_ring_frames,
                                      further_ports(config, port),
                                      device.has_descriptor_status});
            }
        }
        const dataplane::TxAssignment& tx = device.tx[id];
        options.tx.push_back({tx.queue, tx.handoff, tx.owner, device.tx.front().handoff});
    }
    options.sockets = sockets_of(options, devices);
}

routing::FibOptions fib_options(const Config& config, const MemoryPlan& plan) {
    routing::FibOptions options;
    options.capacity = fib_capacity(config);
    options.key = routing::KeyHash::random_key();
    options.cache_lines = plan.cache_lines;
    options.table = config.lookup.table;
    options.socket = plan.nodes.tables;
    return options;
}

dataplane::PoolOptions frame_pool_options(const MemoryPlan& plan) {
    return {.name = "frames", .mbufs = plan.frame_mbufs, .mtu = plan.mtu};
}

}  // namespace posthaste::controlplane
