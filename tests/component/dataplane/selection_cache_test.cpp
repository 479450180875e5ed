// SPDX-License-Identifier: BSD-3-Clause
// The selection cache beside a worker: which tables it holds, and when it gives them up.
// fast_path_requests_test.cpp compares its choices with those of the stages.
#include "routing/selection/selection_cache.h"

#include <gtest/gtest.h>

#include <numeric>

#include "tests/support/capability_router.h"

namespace posthaste::test {

namespace {

class selection_cache : public testing::Test {
  protected:
    static constexpr std::uint32_t kAgents = 300;
    static constexpr std::uint32_t kLowest = 100;  // number of an agent
    static constexpr std::size_t kBudget = 256 << 10;

    selection_cache() {
        for (std::uint32_t i = 0; i < kAgents; ++i) {
            EXPECT_TRUE(router.fib().set(edge_agent(kLowest + i), 0));
        }
    }

    std::uint32_t offer(const std::string& name,
                        std::uint32_t count,
                        std::uint32_t first = kLowest) {
        std::vector<std::uint32_t> numbers(count);
        std::iota(numbers.begin(), numbers.end(), first);
        return router.provide(name, numbers);
    }

    bool has_table(std::uint32_t set, bool prefers_local = false) const {
        return static_cast<bool>(cache.view(prefers_local).find(set));
    }

    // Takes one millisecond.
    bool request(std::uint32_t set, bool prefers_local = false) {
        cache.request(set, prefers_local);
        router.fill_selection_cache();
        return has_table(set, prefers_local);
    }

    CapabilityRouter router{{.selection_cache_bytes = kBudget}};
    const routing::SelectionCache& cache = router.selections();
};

}  // namespace

TEST_F(selection_cache, holds_only_small_sets_that_get_requests) {
    if (!dataplane::has_fast_path()) {
        GTEST_SKIP() << "this CPU has no AVX2 or no AES instructions";
    }
    const std::uint32_t small = offer("small", 256);
    offer("large", 257);
    offer("idle", 2);
    offer("topic", 2);
    for (const FrameSpec& spec :
         {to_capability("small"), to_capability("large"), to_capability("topic", To::all)}) {
        router.arrive(kEdge, build(spec));
        router.turn();
    }
    EXPECT_TRUE(has_table(small));
    EXPECT_EQ(cache.table_count(), 1U);
}

TEST_F(selection_cache, needs_a_second_table_only_for_a_set_with_local_and_remote_providers) {
    const std::uint32_t local = offer("local", 3);
    const std::uint32_t mixed = router.provide("mixed", {kLowest, kRemote});
    EXPECT_TRUE(request(local, true) && has_table(local));
    EXPECT_TRUE(request(mixed) && !has_table(mixed, true) && request(mixed, true));
    const std::uint32_t remote = router.provide("remote", {kRemote});
    EXPECT_TRUE(request(remote, true) && has_table(remote));
    EXPECT_EQ(cache.table_count(), 4U);
    router.provider_sets().give_back(local);
    router.provider_sets().give_back(mixed);
    for (const bool prefers_local : {false, true}) {
        EXPECT_FALSE(has_table(local, prefers_local) || has_table(mixed, prefers_local));
    }
}

TEST_F(selection_cache, withdraws_exactly_the_tables_that_hold_a_changed_route) {
    const std::array sets = {offer("a", 2), offer("b", 3), offer("c", 256, kLowest + 2)};
    for (const bool dies : {false, true}) {
        for (const std::uint32_t set : sets) {
            ASSERT_TRUE(request(set));
        }
        ASSERT_TRUE(dies ? router.fib().remove(agent(kLowest))
                         : router.fib().set(edge_agent(kLowest), 0));
        EXPECT_FALSE(has_table(sets[0]) || has_table(sets[1]));
        EXPECT_TRUE(has_table(sets[2]));
    }
    EXPECT_EQ(cache.counts().invalidated, 4U);
}

TEST_F(selection_cache, frees_a_table_after_its_grace_period) {
    const std::uint32_t set = offer("a", 100);
    ASSERT_TRUE(request(set));
    router.qsbr().online(0);
    router.provider_sets().give_back(set);
    router.fill_selection_cache();
    EXPECT_NEAR(static_cast<double>(cache.table_bytes()), 100 * 270, 1'000);
    router.qsbr().offline(0);
    router.fill_selection_cache();
    EXPECT_EQ(cache.table_bytes(), 0U);
}

TEST_F(selection_cache, keeps_its_budget_and_follows_the_traffic_slowly_when_it_is_full) {
    constexpr unsigned kMs = 100;
    std::vector<std::uint32_t> sets(20);
    std::ranges::generate(sets, [this] { return offer("a", 100); });
    for (unsigned ms = 0; ms < kMs; ++ms) {
        for (const std::uint32_t set : sets) {
            cache.request(set, false);
        }
        router.fill_selection_cache();
        ASSERT_LE(cache.counts().built, 3 * (ms + 1)) << "a turn is bounded";
        ASSERT_LE(cache.table_bytes(), kBudget);
    }
    EXPECT_GT(cache.table_bytes(), kBudget * 3 / 4);
    EXPECT_EQ(cache.counts().evicted, kMs / routing::SelectionCache::kEvictionIntervalMs);
    const std::uint32_t newest = offer("b", 256);
    for (unsigned ms = 0; !request(newest); ++ms) {
        ASSERT_LT(ms, 3 * kMs);
    }
}

}  // namespace posthaste::test
