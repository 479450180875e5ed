// SPDX-License-Identifier: BSD-3-Clause
// Placement: where the threads and the memory of a router lie on a machine, and what is wrong with
// that. The start, --check and --print-plan all use it. Pure functions.
#pragma once

#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/node_plan.h"
#include "controlplane/numa/topology.h"

namespace posthaste::controlplane {

// A sentence with cause and cure, and the key of the file that it concerns.
struct NodeRemark {
    std::string section;
    std::string key;
    std::string text;

    [[nodiscard]] std::string to_text() const { return "[" + section + "] " + key + ": " + text; }
};

struct Placement {
    std::vector<unsigned> cpus{};         // first the control thread's, then the workers'
    std::vector<NodePlan> choices{};      // the best one first
    NodePlan nodes{};                     // the chosen one
    std::vector<NodeRemark> problems{};   // they prevent the start, however many pages are free
    std::vector<NodeRemark> shortages{};  // of hugepages; they prevent the start, too
    std::vector<NodeRemark> warnings{};   // a card, a core or the table is on the wrong node
};

// With `counts_pages` false, all nodes are taken to have enough hugepages: a running router holds
// them.
[[nodiscard]] Placement place_on_nodes(const Config& config,
                                       const MemoryPlan& plan,
                                       const Topology& topology,
                                       std::vector<unsigned> cpus,
                                       bool counts_pages = true);

// The line of JSON that --print-plan prints; README.md has its keys.
[[nodiscard]] std::string placement_json(const Config& config,
                                         const MemoryPlan& plan,
                                         const Placement& placement);

}  // namespace posthaste::controlplane
