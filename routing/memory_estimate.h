// SPDX-License-Identifier: BSD-3-Clause
// Estimates the memory of all tables for a given number of agents. Pure arithmetic.
//
// Tables that lcores read lie in DPDK's memory and are allocated at the start. The control thread's
// tables lie on its heap and grow with the number of agents. An agent takes one Fib entry, whether
// it is attached here, at another router, or has a static route. Local agents take most memory, so
// the estimate is for these. Tests compare it with the memory that is really allocated.
#pragma once

#include <cstddef>
#include <cstdint>

namespace posthaste::routing {

// What an average registration is assumed to contain. Texts of up to 15 bytes need no memory of
// their own.
struct AgentShape {
    std::size_t name_bytes = 24;
    std::size_t capabilities = 4;
};

struct MemoryDemand {
    std::uint32_t local = 0;          // agents attached here
    std::uint32_t remote = 0;         // agents of other routers
    std::uint32_t static_routes = 0;  // routes that some of them have as well
    std::uint32_t names = 0;          // different capability names
    bool table = true;                // with a full RouteTable, as FibOptions::table
    std::uint32_t cache_lines = 0;    // without it: of the partial table
    std::uint32_t tenants = 1;        // that may share a name
    AgentShape shape = {};
};

struct MemoryEstimate {
    // DPDK's memory, bytes.
    std::uint64_t entries = 0;    // including the lease slots
    std::uint64_t authority = 0;  // rte_hash
    std::uint64_t table = 0;
    std::uint64_t rekey = 0;   // second index while the hash key changes
    std::uint64_t caches = 0;  // the partial table

    // The control thread's heap.
    std::uint64_t lists = 0;   // free lists and the HostTable
    std::uint64_t access = 0;  // AccessLog and CacheAdmission
    std::uint64_t rib = 0;
    std::uint64_t providers = 0;  // ProviderSets of all capabilities

    [[nodiscard]] std::uint64_t fib_bytes() const noexcept { return entries + authority + table; }

    [[nodiscard]] std::uint64_t dpdk_bytes() const noexcept { return fib_bytes() + rekey + caches; }

    [[nodiscard]] std::uint64_t heap_bytes() const noexcept {
        return lists + access + rib + providers;
    }
};

[[nodiscard]] MemoryEstimate estimate_memory(const MemoryDemand& demand) noexcept;

// Records of local agents and of routes, with their leases. Part of estimate_memory().
[[nodiscard]] std::uint64_t estimate_rib(std::uint32_t agents,
                                         std::uint32_t routes,
                                         const AgentShape& shape = {}) noexcept;

}  // namespace posthaste::routing
