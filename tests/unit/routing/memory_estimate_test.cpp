// SPDX-License-Identifier: BSD-3-Clause
// The estimate's arithmetic at its edges. Whether it is right is the component tests' to show.
#include "routing/memory_estimate.h"

#include <gtest/gtest.h>

#include "routing/base/malloc_bytes.h"
#include "routing/lookup/fib.h"
#include "routing/rib/rib.h"

namespace posthaste::routing {
namespace {

constexpr std::uint64_t kGigabyte = 1024 * 1024 * 1024;

TEST(memory_estimate, an_agent_with_a_route_has_one_place_and_two_records) {
    const MemoryEstimate alone = estimate_memory({.local = 100'000});
    const MemoryEstimate both = estimate_memory({.local = 100'000, .static_routes = 100'000});
    EXPECT_EQ(both.dpdk_bytes(), alone.dpdk_bytes());
    EXPECT_EQ(both.lists, alone.lists);
    EXPECT_EQ(both.providers, alone.providers);
    EXPECT_EQ(both.rib - alone.rib, estimate_rib(0, 100'000) - estimate_rib(0, 0));
    EXPECT_GT(both.rib, alone.rib + 100'000 * sizeof(RouteRecord));
}

TEST(memory_estimate, its_parts_are_what_the_fib_itself_says) {
    const MemoryEstimate estimate = estimate_memory({.local = 1'000'000, .cache_lines = 1'024});
    EXPECT_EQ(estimate.fib_bytes(), Fib::planned_heap_bytes(1'000'000, true));
    EXPECT_EQ(estimate.rekey, FibIndex::planned_heap_bytes(1'000'000, true));
    EXPECT_NEAR(static_cast<double>(estimate.table), 128.0e6, 0.1e6);
    EXPECT_EQ(estimate.caches, 0U);
}

TEST(memory_estimate, without_the_table_or_a_cache_there_is_nothing_for_them) {
    const MemoryEstimate estimate = estimate_memory({.local = 1'000'000, .table = false});
    EXPECT_EQ(estimate.table, 0U);
    EXPECT_EQ(estimate.caches, 0U);
}

TEST(memory_estimate, a_partial_table_takes_its_lines) {
    EXPECT_EQ(estimate_memory({.local = 1, .table = false, .cache_lines = 16}).caches, 16U * 64);
}

TEST(memory_estimate, no_agents_at_all_take_what_the_smallest_table_takes) {
    EXPECT_EQ(estimate_memory({}).fib_bytes(), estimate_memory({.local = 1}).fib_bytes());
    EXPECT_LT(estimate_rib(0, 0), 4'096U);
}

TEST(memory_estimate, ten_million_agents_are_reached_in_24_gigabytes) {
    const MemoryEstimate estimate = estimate_memory({.local = 10'000'000});
    EXPECT_LT(estimate.dpdk_bytes() + estimate.heap_bytes(), 24 * kGigabyte);
    EXPECT_GT(estimate.dpdk_bytes() + estimate.heap_bytes(), 8 * kGigabyte);
}

TEST(memory_estimate, more_agents_never_take_less) {
    MemoryEstimate before;
    for (std::uint32_t agents = 1; agents < 60'000'000; agents += agents / 7 + 1) {
        const MemoryEstimate estimate = estimate_memory({.local = agents});
        EXPECT_GE(estimate.dpdk_bytes(), before.dpdk_bytes()) << agents;
        EXPECT_GE(estimate.heap_bytes(), before.heap_bytes()) << agents;
        before = estimate;
    }
}

TEST(malloc_bytes, are_the_classes_of_jemalloc) {
    EXPECT_EQ(malloc_bytes(0), 0U);
    EXPECT_EQ(malloc_bytes(1), 8U);
    EXPECT_EQ(malloc_bytes(9), 16U);
    EXPECT_EQ(malloc_bytes(128), 128U);
    EXPECT_EQ(malloc_bytes(129), 160U);
    EXPECT_EQ(malloc_bytes(193), 224U);
    EXPECT_EQ(malloc_bytes(257), 320U);
    EXPECT_EQ(malloc_bytes(1'000'000), 1'048'576U);
}

}  // namespace
}  // namespace posthaste::routing
