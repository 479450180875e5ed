// SPDX-License-Identifier: BSD-3-Clause
// Goal: a way is open for an hour and for nobody else, and a flood closes only its own ways.
#include "routing/access/ways_back.h"

#include <gtest/gtest.h>

#include <thread>

namespace {

using posthaste::routing::AgentId;
using posthaste::routing::WaysBack;

WaysBack::Way numbered_way(const WaysBack& ways, std::uint64_t number) {
    return ways.namer().within(ways.namer().from_router(1, AgentId{{1}}), number);
}

unsigned open_of(const WaysBack& ways, unsigned first, unsigned count, std::uint32_t now_ms) {
    unsigned open = 0;
    for (unsigned i = first; i < first + count; ++i) {
        open += ways.is_open(numbered_way(ways, i), now_ms) ? 1 : 0;
    }
    return open;
}

}  // namespace

TEST(ways_back, a_way_has_one_direction_and_one_pair) {
    const auto ways = WaysBack::create(1'024, 1);
    const WaysBack::Namer& namer = ways->namer();
    const AgentId caller{{1}};
    const AgentId provider{{2}};
    ways->open(namer.from_agent(provider, caller), 0, 0);
    EXPECT_TRUE(ways->is_open(namer.from_agent(provider, caller), 0));
    EXPECT_FALSE(ways->is_open(namer.from_agent(caller, provider), 0));
    EXPECT_FALSE(ways->is_open(namer.from_agent(AgentId{{3}}, caller), 0));
    EXPECT_FALSE(ways->is_open(namer.from_router(0, caller), 0));
    EXPECT_FALSE(ways->is_open(namer.within(namer.from_agent(provider, caller), 0), 0));
}

TEST(ways_back, a_way_ends_an_hour_after_its_last_frame_also_when_the_clock_wraps) {
    for (const std::uint32_t start : {0U, 0xffff'0000U}) {
        const auto ways = WaysBack::create(1'024, 2);
        ways->open(numbered_way(*ways, 0), 0, start);
        ways->open(numbered_way(*ways, 1), 0, start);
        ways->open(numbered_way(*ways, 1), 0, start + 120'000);
        EXPECT_EQ(open_of(*ways, 0, 2, start + WaysBack::kLastsMs), 2U);
        const std::uint32_t later = start + WaysBack::kLastsMs + 60'000;
        EXPECT_EQ(open_of(*ways, 0, 1, later), 0U);
        EXPECT_EQ(open_of(*ways, 1, 1, later), 1U);
        EXPECT_EQ(ways->used(), 2U);
        ways->sweep(ways->capacity(), later);
        EXPECT_EQ(ways->used(), 1U);
    }
}

TEST(ways_back, a_flood_replaces_no_way_of_another_port_or_tenant) {
    constexpr unsigned kFew = 60;
    const auto ways = WaysBack::create(4'096, 3);
    for (unsigned i = 0; i < kFew; ++i) {
        ways->open(numbered_way(*ways, i), WaysBack::opener(1, 9, false), 0);
    }
    // From many tenants of another port, then from another tenant of the same one.
    for (unsigned i = 1'000; i < 100'000; ++i) {
        const bool of_port = i < 50'000;
        ways->open(numbered_way(*ways, i),
                   WaysBack::opener(of_port ? 2 : 1, of_port ? i : 7, false),
                   60'000);
    }
    EXPECT_EQ(open_of(*ways, 0, kFew, 60'000), kFew);
    EXPECT_EQ(ways->used(), ways->capacity());
    EXPECT_GT(ways->replaced(), 90'000U);

    for (unsigned i = kFew; i < 2 * kFew; ++i) {
        ways->open(numbered_way(*ways, i), WaysBack::opener(3, 9, false), 60'000);
    }
    EXPECT_EQ(open_of(*ways, 0, 2 * kFew, 60'000), 2 * kFew);
}

TEST(ways_back, a_flood_replaces_no_way_of_another_sender_of_its_tenant) {
    constexpr unsigned kFew = 60;
    const auto ways = WaysBack::create(4'096, 3);
    for (unsigned i = 0; i < 20'000; ++i) {
        ways->open(numbered_way(*ways, i),
                   0,
                   i < kFew ? 0 : 60'000,
                   i < kFew ? AgentId{{1}} : AgentId{{2}});
    }
    EXPECT_EQ(open_of(*ways, 0, kFew, 60'000), kFew);
}

TEST(ways_back, only_evictions_of_recently_used_entries_count_as_young) {
    for (const std::uint32_t later_ms : {16'000U, 33'000U}) {
        const auto ways = WaysBack::create(WaysBack::kEntriesMin, 5);
        for (unsigned i = 0; i <= WaysBack::kEntriesMin; ++i) {
            ways->open(
                numbered_way(*ways, i), 0, i < WaysBack::kEntriesMin ? 1'000 : later_ms + 1'000);
        }
        EXPECT_EQ(ways->replaced(), 1U);
        EXPECT_EQ(ways->evicted_young(), later_ms == 16'000 ? 1U : 0U);
    }
}

TEST(ways_back, the_default_of_a_small_router_holds_all_pairs_of_large_pools) {
    constexpr unsigned kPairs = 400 * 200;
    const auto ways = WaysBack::create(WaysBack::entries_for(10'000), 6);
    for (unsigned i = 0; i < kPairs; ++i) {
        ways->open(numbered_way(*ways, i), 0, 0);
    }
    EXPECT_EQ(open_of(*ways, 0, kPairs, 0), kPairs);
}

TEST(ways_back, workers_lose_none_of_each_others_ways) {
    constexpr unsigned kEach = 2'000;
    const auto ways = WaysBack::create(1U << 16, 4);
    const auto work = [&ways](unsigned first) {
        for (unsigned i = first; i < first + kEach; ++i) {
            ways->open(numbered_way(*ways, i), 0, 0);
        }
    };
    std::thread other(work, kEach);
    work(0);
    other.join();
    EXPECT_EQ(open_of(*ways, 0, 2 * kEach, 0), 2 * kEach);
}
