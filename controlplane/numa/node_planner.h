// SPDX-License-Identifier: BSD-3-Clause
// Divides the memory plan among the NUMA nodes. Pure functions.
//
// `cpus` is the CPU of each thread: first the control thread, then worker 0, 1, ...
#pragma once

#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/node_plan.h"
#include "controlplane/numa/topology.h"

namespace posthaste::controlplane {

// The possible plans, which differ in the node of the route table. The best one is first. There is
// none for a machine with one node, or without hugepages.
[[nodiscard]] std::vector<NodePlan> plan_nodes(const Config& config,
                                               const MemoryPlan& plan,
                                               const Topology& topology,
                                               const std::vector<unsigned>& cpus);

// The first plan for which enough hugepages are free, or else the best one.
[[nodiscard]] NodePlan choose_plan(const std::vector<NodePlan>& plans, const Topology& topology);

// `config` in which each port lists the workers that poll it: see spread_queues().
[[nodiscard]] Config with_planned_workers(Config config, const NodePlan& plan);

}  // namespace posthaste::controlplane
