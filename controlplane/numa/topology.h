// SPDX-License-Identifier: BSD-3-Clause
// Topology: the NUMA nodes of a machine, with their cores, hugepages and PCI devices.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "controlplane/memory/hugepages.h"

namespace posthaste::controlplane {

// The kernel and DPDK write it as -1, too.
inline constexpr int kNoNode = -1;

struct NumaNode {
    std::vector<unsigned> cpus{};
    bool has_memory = true;         // that this process may use
    std::uint64_t free_mb = 0;      // in hugepages of all sizes
    std::uint64_t small_pages = 0;  // hugepages of 2 MiB, free or not
};

struct Topology {
    std::map<int, NumaNode> nodes{};
    std::map<std::string, int> devices{};  // by PCI address; only those with a node

    [[nodiscard]] bool has_several_nodes() const noexcept { return nodes.size() > 1; }

    // These two return kNoNode if the kernel names none.
    [[nodiscard]] int node_of_cpu(unsigned cpu) const;
    [[nodiscard]] int node_of_card(const std::string& address) const;
    // Whether DPDK can allocate memory there. It has a heap only for nodes with a CPU.
    [[nodiscard]] bool is_usable(int node) const;
    [[nodiscard]] std::uint64_t free_mb(int node) const;
};

// Reads sys/ and proc/ below `root`. A kernel without NUMA has no nodes.
[[nodiscard]] Topology read_topology(const std::filesystem::path& root = "/");

// "0-3,8" for ascending numbers.
[[nodiscard]] std::string cpu_ranges(const std::vector<unsigned>& cpus);

}  // namespace posthaste::controlplane
