// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/resolver.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <numeric>
#include <random>
#include <vector>

#include "tests/support/resolver_parts.h"

using posthaste::routing::AgentId;
using posthaste::routing::FibEntry;
using posthaste::routing::LookupCounters;
using posthaste::routing::Resolver;
using posthaste::support::entry_of;
using posthaste::support::kTableKinds;
using posthaste::support::numbered_id;
using posthaste::support::TableKind;

namespace {

struct Lcore : posthaste::support::ResolvedFib {
    using ResolvedFib::ResolvedFib;

    // Checks every answer against the authority.
    void ask_all(const std::vector<std::uint32_t>& numbers) {
        std::vector<AgentId> ids;
        std::vector<const AgentId*> keys;
        for (const std::uint32_t number : numbers) {
            ids.push_back(numbered_id(number));
        }
        for (const AgentId& id : ids) {
            keys.push_back(&id);
        }
        static const FibEntry kPoison;
        std::vector<const FibEntry*> found(numbers.size() + 1, &kPoison);
        resolver.resolve(keys, found.data());
        ASSERT_EQ(found.back(), &kPoison);
        for (std::size_t i = 0; i < numbers.size(); ++i) {
            ASSERT_EQ(found[i], fib->find(ids[i])) << i << " of " << numbers.size();
        }
    }

    void expect_counters_add_up() const {
        const LookupCounters& counters = resolver.counters();
        EXPECT_EQ(counters.hit_positive.read() + counters.found.read() + counters.unknown.read(),
                  counters.lookups.read());
        std::uint64_t batches = 0;
        for (const auto& bucket : counters.batch_sizes.bucket) {
            batches += bucket.read();
        }
        EXPECT_EQ(batches, counters.batches.read());
    }
};

std::vector<std::uint32_t> range(std::uint32_t first, std::uint32_t count) {
    std::vector<std::uint32_t> numbers(count);
    std::iota(numbers.begin(), numbers.end(), first);
    return numbers;
}

}  // namespace

TEST(resolver, all_ways_give_the_answers_of_the_fib_whatever_changes) {
    for (const TableKind& kind : kTableKinds) {
        SCOPED_TRACE(kind.name);
        Lcore lcore(kind);
        std::mt19937 random(1);
        for (unsigned step = 1; step <= 3'000; ++step) {
            const std::uint32_t number = random() % 300;
            if (random() % 3 == 0) {
                lcore.fib->remove(numbered_id(number));
            } else {
                ASSERT_TRUE(lcore.fib->set(entry_of(number, step), 0));
            }
            std::vector<std::uint32_t> asked(step % 5 == 0 ? random() % 301 : random() % 8);
            for (std::uint32_t& one : asked) {
                one = random() % (step % 2 == 0 ? 16 : 320);  // duplicates as well
            }
            asked.push_back(number);
            ASSERT_NO_FATAL_FAILURE(lcore.ask_all(asked)) << step;
            const AgentId single = numbered_id(random() % 320);
            ASSERT_EQ(lcore.resolver.resolve(single), lcore.fib->find(single));
            ASSERT_EQ(lcore.resolver.resolve(AgentId{}), nullptr);
            lcore.turn(std::uint64_t{step} * 150);
        }
        lcore.expect_counters_add_up();
        const LookupCounters& counters = lcore.resolver.counters();
        EXPECT_EQ(counters.hit_positive.read() > 0, kind.table || kind.cache_lines != 0);
        EXPECT_EQ(counters.found.read() > 0, !kind.table);
    }
}

TEST(resolver, every_batch_size_is_answered_in_full) {
    for (const TableKind& kind : kTableKinds) {
        Lcore lcore(kind);
        for (std::uint32_t number = 0; number < 200; ++number) {
            ASSERT_TRUE(lcore.fib->set(entry_of(number), 0));
        }
        std::uint64_t asked = 0;
        for (std::uint32_t count = 0; count <= 300; ++count) {
            ASSERT_NO_FATAL_FAILURE(lcore.ask_all(range(count, count)));
            asked += count;
            lcore.turn(0);
        }
        EXPECT_EQ(lcore.resolver.counters().lookups.read(), asked);
        EXPECT_EQ(lcore.resolver.counters().batches.read(), 301U);
        lcore.expect_counters_add_up();
    }
}

TEST(resolver, samples_only_known_ids_that_a_partial_table_lacks) {
    for (const TableKind& kind : kTableKinds) {
        Lcore lcore(kind);
        for (std::uint32_t number = 100; number < 300; ++number) {
            ASSERT_TRUE(lcore.fib->set(entry_of(number), 0));
        }
        lcore.ask_all(range(0, 300));
        const auto misses = lcore.resolver.take_misses();
        ASSERT_EQ(misses.size(), kind.cache_lines != 0 ? Resolver::kMissesMax : 0) << kind.name;
        for (std::uint32_t i = 0; i < misses.size(); ++i) {
            EXPECT_EQ(misses[i], numbered_id(100 + i));
        }
        EXPECT_TRUE(lcore.resolver.take_misses().empty());
        EXPECT_EQ(lcore.resolver.counters().unknown.read(), 100U);
    }
}
