// SPDX-License-Identifier: BSD-3-Clause
// Brings cards and cores of one NUMA node together. Pure functions.
//
// `cpus` is the CPU of each thread: first the control thread, then worker 0, 1, ...
#pragma once

#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/numa/topology.h"

namespace posthaste::controlplane {

// The node of the port's card, or of its first member that has one. Otherwise kNoNode.
[[nodiscard]] int node_of_port(const PortConfig& port, const Topology& topology);

// `available` in the order in which threads take them if [eal] cores is empty. Nodes get workers in
// proportion to the receive queues of their cards.
[[nodiscard]] std::vector<unsigned> near_cpus_first(const Config& config,
                                                    const Topology& topology,
                                                    const std::vector<unsigned>& available);

// Whether each thread stays on one node. With share_cores a thread may run on any of the CPUs.
[[nodiscard]] bool threads_keep_their_node(const Config& config,
                                           const Topology& topology,
                                           const std::vector<unsigned>& cpus);

// The workers that share the port's receive queues: those that the port lists, or else those on the
// node of its card and, with `queues = auto`, on nodes without a NIC. Empty: all workers.
[[nodiscard]] std::vector<unsigned> workers_of_port(const Config& config,
                                                    const PortConfig& port,
                                                    const Topology& topology,
                                                    const std::vector<unsigned>& cpus);

}  // namespace posthaste::controlplane
