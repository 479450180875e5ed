// SPDX-License-Identifier: BSD-3-Clause
// NodePlan: the part of the memory plan that each NUMA node holds. controlplane/numa/ computes it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/joined.h"

namespace posthaste::controlplane {

struct NodeShare {
    std::uint32_t megabytes = 0;       // of hugepages, with the reserve
    std::uint32_t frame_mbufs = 0;     // 0: the node has no pool of frames
    std::uint64_t frame_pool = 0;      // bytes
    std::vector<std::string> holds{};  // for operators

    [[nodiscard]] std::string to_text() const {
        return holds.empty() ? "the rest of memory_mb" : joined(holds);
    }
};

struct PortPlace {
    int pool = -1;                    // the node of the pool that fills its receive rings
    std::vector<unsigned> workers{};  // that share its receive queues; empty: all
};

// A node of -1 means any. The default value is the plan for a machine with one node.
struct NodePlan {
    std::map<int, NodeShare> shares{};
    std::map<std::string, PortPlace> ports{};  // by name
    int control_pool = -1;
    int tables = -1;
    int best_for_tables = -1;  // has most of the workers that receive

    // With `auto`, a NIC needs queues only for the workers that the plan chose for it.
    [[nodiscard]] std::uint16_t queues_of(const PortConfig& port) const {
        const auto placed = ports.find(port.name);
        const std::size_t chosen = placed == ports.end() ? 0 : placed->second.workers.size();
        const bool follows = port.auto_queues && port.workers.empty() && chosen > 0;
        return follows ? std::min(port.queues, static_cast<std::uint16_t>(chosen)) : port.queues;
    }

    [[nodiscard]] std::uint32_t megabytes_on(int node) const {
        const auto found = shares.find(node);
        return found == shares.end() ? 0 : found->second.megabytes;
    }

    [[nodiscard]] std::uint32_t megabytes() const {
        std::uint32_t sum = 0;
        for (const auto& [node, share] : shares) {
            sum += share.megabytes;
        }
        return sum;
    }
};

}  // namespace posthaste::controlplane
