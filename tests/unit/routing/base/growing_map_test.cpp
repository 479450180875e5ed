// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/growing_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>

#include "routing/base/mix.h"

namespace {

struct CountingHash {
    std::size_t* calls;

    std::size_t operator()(std::uint64_t key) const noexcept {
        ++*calls;
        return posthaste::routing::mix(key);
    }
};

class growing_map : public testing::Test {
  protected:
    std::size_t hashed_ = 0;
    posthaste::routing::GrowingMap<std::uint64_t, std::uint64_t, CountingHash> map_{{&hashed_}};
};

}  // namespace

TEST_F(growing_map, holds_what_a_std_map_holds) {
    std::map<std::uint64_t, std::uint64_t> model;
    std::mt19937_64 random(1);
    for (std::uint64_t step = 0; step < 20'000; ++step) {
        const std::uint64_t key = random() % 6'000;
        ASSERT_EQ(map_.contains(key), model.contains(key));
        if (step % 3 == 0 && model.erase(key) == 1) {
            map_.erase(map_.find(key));
        } else {
            map_[key] = model[key] = step;
        }
    }
    EXPECT_EQ(map_.size(), model.size());
    EXPECT_EQ(decltype(model)(map_.begin(), map_.end()), model);
}

TEST_F(growing_map, no_insertion_rehashes_more_than_a_few_elements) {
    const std::uint64_t* const first = &map_[0];
    for (std::uint64_t key = 1; key < 40'000; ++key) {
        hashed_ = 0;
        map_[key] = key;
        ASSERT_LE(hashed_, 20U) << key;
    }
    EXPECT_EQ(&map_[0], first);
}

TEST_F(growing_map, a_walk_by_buckets_misses_nothing_while_the_table_grows) {
    std::uint64_t next = 0;
    for (; next < 1'500; ++next) {
        map_[next] = 0;
    }
    std::multiset<std::uint64_t> seen;
    for (std::size_t bucket = 0; bucket < map_.bucket_count(); ++bucket) {
        std::for_each(map_.begin(bucket), map_.end(bucket), [&seen](const auto& element) {
            seen.insert(element.first);
        });
        if (bucket == 500) {  // no doubling so far
            EXPECT_EQ(seen.size(), std::set(seen.begin(), seen.end()).size());
        }
        if (next < 2'500) {
            map_[next++] = 0;
        }
    }
    for (std::uint64_t key = 0; key < 1'500; ++key) {
        ASSERT_TRUE(seen.contains(key)) << key;
    }
}
