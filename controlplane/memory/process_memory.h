// SPDX-License-Identifier: BSD-3-Clause
// Memory that the process has taken so far, as DPDK, jemalloc and the kernel report it.
#pragma once

#include <cstdint>
#include <map>

namespace posthaste::controlplane {

struct EalMemory {
    std::uint64_t taken = 0;  // bytes, summed over all sockets
    std::uint64_t total = 0;
};

[[nodiscard]] EalMemory eal_memory();
// Only nodes on which DPDK has memory.
[[nodiscard]] std::map<int, EalMemory> eal_memory_by_node();

struct HeapMemory {
    std::uint64_t allocated = 0;  // bytes allocated by the program
    std::uint64_t resident = 0;   // physical memory that jemalloc uses for them
};

[[nodiscard]] HeapMemory heap_memory();

[[nodiscard]] std::uint64_t resident_bytes();

}  // namespace posthaste::controlplane
