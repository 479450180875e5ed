// SPDX-License-Identifier: BSD-3-Clause
// Which routes a partial table holds. The test gives the samples, and is the Fib's reader.
#include "routing/lookup/cache_admission.h"

#include <gtest/gtest.h>

#include <cmath>
#include <random>

#include "tests/support/resolver_parts.h"

namespace posthaste::routing {
namespace {

struct PartlyCached : support::ResolvedFib {
    PartlyCached(std::uint32_t lines, std::uint32_t routes)
        : ResolvedFib({"partial", false, lines}, routes) {
        for (std::uint32_t number = 0; number < routes; ++number) {
            EXPECT_TRUE(fib->set(support::entry_of(number), 0));
        }
    }

    void use(std::uint32_t number, unsigned times = 1, std::uint64_t now_ms = 0) {
        const AgentId id = support::numbered_id(number);
        admission.used(std::vector(times, &id), now_ms);
    }

    [[nodiscard]] bool holds(std::uint32_t number) const {
        const AgentId id = support::numbered_id(number);
        const FibIndex& index = fib->index();
        const std::uint32_t found = index.lookup_cached(id, index.key_hash().hash(id));
        EXPECT_TRUE(found == RouteTable::kInOverflow || fib->entry(found) == fib->find(id));
        return found != RouteTable::kInOverflow;
    }
};

TEST(cache_admission, a_cached_route_follows_its_changes) {
    PartlyCached cache(1, 3);
    EXPECT_FALSE(cache.holds(1));
    cache.use(1);
    ASSERT_TRUE(cache.fib->set(support::entry_of(1, 2), 0));
    EXPECT_TRUE(cache.holds(1));
    ASSERT_TRUE(cache.fib->remove(support::numbered_id(1)));
    cache.use(1);
    EXPECT_FALSE(cache.holds(1));
    EXPECT_EQ(cache.fib->changed_in_cache(), 2U);
}

TEST(cache_admission, only_clearly_more_use_replaces_a_route_and_after_a_grace_period) {
    PartlyCached cache(1, 4);
    cache.use(0, 20);
    cache.use(1, 10);
    cache.use(2, 12);
    EXPECT_TRUE(cache.holds(1));
    cache.use(2, 100);
    cache.admission.turn(0);
    EXPECT_FALSE(cache.holds(2)) << "the reader may still see the slot";
    EXPECT_NE(cache.resolver.resolve(support::numbered_id(3)), nullptr);  // must not take the slot
    cache.turn(0);
    EXPECT_TRUE(cache.holds(0) && cache.holds(2));
    EXPECT_EQ(cache.admission.counts().replaced, 1U);
}

TEST(cache_admission, use_long_ago_counts_less) {
    PartlyCached cache(1, 3);
    cache.use(0, 100);
    cache.use(1, 100);
    cache.use(2, 20, 200'000);
    EXPECT_EQ(cache.admission.counts().replaced, 1U);
}

TEST(cache_admission, an_unused_route_stays_by_its_kind_and_stability) {
    struct Lifetime {
        RouteKind kind;
        Stability stability;
        std::uint64_t ms;
    };

    for (const auto& [kind, stability, ms] :
         {Lifetime{RouteKind::local, Stability::normal, 60'000},
          Lifetime{RouteKind::local, Stability::stable, 120'000},
          Lifetime{RouteKind::local, Stability::unstable, 30'000},
          Lifetime{RouteKind::remote, Stability::normal, 30'000},
          Lifetime{RouteKind::remote, Stability::stable, 60'000},
          Lifetime{RouteKind::remote, Stability::unstable, 15'000},
          Lifetime{RouteKind::capability, Stability::normal, 30'000}}) {
        PartlyCached cache(1, 1);
        FibEntry entry = support::entry_of(0);
        entry.kind = kind;
        entry.stability = stability;
        ASSERT_TRUE(cache.fib->set(entry, 0));
        const std::uint64_t last_use = (std::uint64_t{1} << 32) - 5'000;  // the ticks wrap
        cache.use(0, 1, last_use - 10'000);
        cache.use(0, 1, last_use);
        cache.turn(last_use + ms - 1'000);
        EXPECT_TRUE(cache.holds(0)) << ms;
        cache.turn(last_use + ms + 1'000);
        EXPECT_FALSE(cache.holds(0)) << ms;
    }
}

TEST(cache_admission, a_lifetime_of_zero_ends_routes_and_admits_none) {
    PartlyCached cache(1, 2);
    cache.use(0);
    cache.admission.set_lifetimes({.local_ms = 0});
    cache.turn(1);
    cache.use(1, 10);
    EXPECT_FALSE(cache.holds(0) || cache.holds(1));
    EXPECT_EQ(cache.admission.counts().expired, 1U);
}

TEST(cache_admission, a_route_that_returns_in_the_other_slot_matches_only_there) {
    PartlyCached cache(1, 2);
    cache.use(0);
    cache.use(1);
    cache.turn(100'000);
    cache.turn(100'001);
    cache.use(1, 1, 100'001);
    const RouteLine& line = *cache.fib->index().table()->home(0);
    EXPECT_EQ(line.id[0], support::numbered_id(1));
    EXPECT_NE(line.id[1], support::numbered_id(1));
}

TEST(cache_admission, a_new_key_leaves_no_route_in_its_old_line) {
    PartlyCached cache(64, 100);
    ASSERT_TRUE(cache.fib->rekey_start(support::hash_key(2)));
    do {
        for (std::uint32_t number = 0; number < 100; ++number) {
            cache.use(number);
        }
        cache.turn(0);
    } while (!cache.fib->rekey_step(20));
    EXPECT_EQ(cache.fib->index().table()->count(), 0U);
    cache.turn(0);
    cache.use(7);
    EXPECT_TRUE(cache.holds(7));
}

// The most used tenth of these routes has 0.75 of the lookups.
TEST(cache_admission, a_tenth_of_the_routes_answers_most_lookups_by_zipfs_law_and_settles) {
    constexpr std::uint32_t kRoutes = 10'000;
    constexpr unsigned kRound = 20'000;
    PartlyCached cache(kRoutes / 10 / RouteTable::kSlots, kRoutes);
    std::mt19937 random(1);
    unsigned hits = 0;
    std::uint64_t replaced = 0;
    for (unsigned round = 0; round < 3; ++round) {
        hits = 0;
        replaced = cache.admission.counts().replaced;
        for (unsigned i = 0; i < kRound; ++i) {
            const auto number = static_cast<std::uint32_t>(
                std::pow(kRoutes, static_cast<double>(random()) * 0x1p-32));
            hits += cache.holds(number) ? 1 : 0;
            cache.use(number);
            cache.turn(0);
        }
    }
    EXPECT_GT(hits, kRound * 68 / 100);
    EXPECT_LT(cache.admission.counts().replaced - replaced, kRound / 100);
}

TEST(cache_admission, a_table_that_does_not_fit_the_memory_is_refused) {
    QsbrDomain qsbr(1);
    EXPECT_FALSE(
        Fib::create({.capacity = 1, .key = {}, .table = false, .cache_lines = 1U << 25}, qsbr));
}

}  // namespace
}  // namespace posthaste::routing
