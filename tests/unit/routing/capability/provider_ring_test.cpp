// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_ring.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <map>
#include <vector>

#include "routing/base/mix.h"
#include "routing/capability/nearest_avx2.h"
#include "routing/capability/provider_set.h"
#include "routing/lookup/route_table.h"

namespace posthaste::routing {

namespace {

// The points have the numbers 0, 1, ... in their order, modulo `rows`.
struct Ring {
    explicit Ring(std::vector<std::uint32_t> at, std::uint32_t row_count = 0)
        : positions(std::move(at)),
          rows(row_count != 0 ? row_count : static_cast<std::uint32_t>(positions.size() + 7) / 8) {
        std::sort(positions.begin(), positions.end());
        const std::uint32_t bits = ProviderRing::bits_for(rows);
        words.resize(ProviderRing::words_for(positions.size(), bits));
        ProviderRing::Writer writer(words.data(), bits);
        for (std::uint32_t i = 0; i < positions.size(); ++i) {
            writer.put({.position = positions[i], .provider = i % rows});
        }
        view = writer.finish();
        EXPECT_EQ(view.count(), positions.size());
    }

    // The index of the first point at or after the position.
    [[nodiscard]] std::size_t expected(std::uint32_t position) const {
        const auto at = std::lower_bound(positions.begin(), positions.end(), position);
        return static_cast<std::size_t>(at - positions.begin()) % positions.size();
    }

    std::vector<std::uint32_t> positions;
    std::uint32_t rows;
    std::vector<std::uint32_t> words;
    ProviderRing view;
};

void check(const Ring& ring) {
    std::vector<std::uint32_t> asked = {0, 1, 0x7fffffff, 0x80000000, 0xfffffffe, 0xffffffff};
    for (const std::uint32_t position : ring.positions) {
        asked.insert(asked.end(), {position - 1, position, position + 1});
    }
    for (std::uint32_t i = 0; i < 1'000; ++i) {
        asked.push_back(static_cast<std::uint32_t>(mix(i + 12'345)));
    }
    for (const std::uint32_t position : asked) {
        const RingPoint point = ProviderRing::Walk(ring.view, position).point();
        ASSERT_EQ(point.position, ring.positions[ring.expected(position)]) << position;
        ASSERT_EQ(point.provider, ring.expected(position) % ring.rows) << position;
    }
}

// Once round from several places, by way of each point in its turn.
void check_rounds(const Ring& ring) {
    const std::size_t count = ring.positions.size();
    for (std::uint32_t i = 0; i < 50; ++i) {
        const auto from = static_cast<std::uint32_t>(mix(i));
        ProviderRing::Walk walk(ring.view, from);
        for (std::size_t step = 0, at = ring.expected(from); step < count; ++step, walk.next()) {
            ASSERT_EQ(walk.way(), ring.positions[at] - from);
            ASSERT_EQ(walk.point().provider, at % ring.rows);
            at = (at + 1) % count;
        }
        ASSERT_EQ(walk.way(), ProviderRing::Walk::kOver);
    }
    std::vector<std::uint32_t> visited;
    ring.view.for_each([&visited](const RingPoint& point) { visited.push_back(point.position); });
    EXPECT_EQ(visited, ring.positions);
}

std::vector<std::uint32_t> spread(std::uint32_t count) {
    std::vector<std::uint32_t> positions;
    for (std::uint32_t i = 0; i < count; ++i) {
        positions.push_back(static_cast<std::uint32_t>(mix(i)));
    }
    return positions;
}

// Worked out from the words above the two functions, not by them: a contract between boxes.
TEST(provider_ring, places_are_the_same_on_every_box) {
    const AgentId id = *AgentId::from_text("00112233-4455-6677-8899-aabbccddeeff");
    EXPECT_EQ(ProviderRing::positions(id),
              (std::array<std::uint32_t, 8>{0x1d22c272,
                                            0x776281e2,
                                            0xf908abcb,
                                            0xc34d3b41,
                                            0xdc0a2f33,
                                            0xebeaf92e,
                                            0xfaad8281,
                                            0xa3be9e79}));
    const std::uint64_t key = conversation_key(0x0123456789abcdef, id);
    EXPECT_EQ(key, 0xb4d1996c3ad716daU);
    const RingKey from(key);
    EXPECT_EQ(from.position, 0x3ad716daU);
    EXPECT_EQ(from.distance(0x1d22c272), 0xe24bab98U);
    EXPECT_EQ(from.distance(0xc34d3b41), 0x221d8919cU);
    EXPECT_EQ(from.distance(0x776281e2), 0x3c8b6b080U);
}

// However agents number their conversations, they fall everywhere alike, and each way to a point
// has each factor equally often.
TEST(provider_ring, conversations_that_are_numbered_in_steps_are_spread) {
    constexpr std::uint32_t kConversations = 1U << 16;
    constexpr std::uint32_t kParts = 256;
    const AgentId id = *AgentId::from_text("6ba7b814-9dad-51d1-80b4-00c04fd430c8");
    for (const std::uint64_t step : {1ULL, 2ULL, 256ULL, 1ULL << 20, 1ULL << 32, 1ULL << 47}) {
        std::array<std::uint32_t, kParts> hits{};
        std::map<std::uint64_t, std::uint32_t> factors;
        for (std::uint64_t i = 0; i < kConversations; ++i) {
            const RingKey from(conversation_key(i * step, id));
            ++hits[from.position / (1U << 24)];
            ++factors[from.distance(0xc34d3b41) / (0xc34d3b41 - from.position)];
        }
        constexpr std::uint32_t kMean = kConversations / kParts;
        EXPECT_GT(*std::ranges::min_element(hits), kMean * 6 / 10) << step;
        EXPECT_LT(*std::ranges::max_element(hits), kMean * 14 / 10) << step;
        ASSERT_EQ(factors.size(), 4U);
        for (const auto& [factor, count] : factors) {
            EXPECT_NEAR(count, kConversations / 4.0, kConversations / 100.0)
                << factor << " at " << step;
        }
    }
}

// The provider of the point with the least distance.
std::uint32_t nearest_one_by_one(const Ring& ring, std::uint64_t key) {
    const RingKey from(key);
    std::uint64_t least = ProviderRing::Walk::kOver;
    std::uint32_t found = RingPoint::kEnd;
    for (ProviderRing::Walk walk(ring.view, from.position); walk.way() < least; walk.next()) {
        if (from.distance(walk.point().position) < least) {
            least = from.distance(walk.point().position);
            found = walk.point().provider;
        }
    }
    return found;
}

// As choices do that compare points one by one; where it is sure.
POSTHASTE_AVX2 void check_nearest_avx2(const Ring& ring, double sure_at_least) {
    double sure = 0;
    constexpr std::uint32_t kKeys = 20'000;
    for (std::uint32_t i = 0; i < kKeys; ++i) {
        std::uint64_t key = mix(~std::uint64_t{i});  // other values than those of spread()
        const bool beside_point = i % 2 == 0;
        if (beside_point) {
            key = (key & ~std::uint64_t{0xffffffff}) |
                  (ring.positions[key % ring.positions.size()] + i / 2 % 3 - 1);
        }
        const RingGuess guess = guess_avx2(ring.view, key);
        if (guess.distance < std::bit_cast<int>(1.0F) || guess.distance >= guess.reach) {
            continue;
        }
        sure += beside_point ? 0 : 1;
        ASSERT_EQ(guess.row, nearest_one_by_one(ring, key)) << key;
    }
    EXPECT_GE(sure / (kKeys / 2.0), sure_at_least);
}

TEST(provider_ring, sixteen_points_at_once_give_the_same_as_one_by_one) {
    if (!RouteTable::has_avx2()) {
        GTEST_SKIP() << "this CPU has no AVX2";
    }
    check_nearest_avx2(Ring(spread(1)), 0);
    for (const std::uint32_t count : {8U, 16U, 24U, 80U, 800U, 8'000U, 800'000U}) {
        check_nearest_avx2(Ring(spread(count)), count < 80 ? 0.4 : 0.85);
    }
    std::vector<std::uint32_t> crowded = spread(800);
    for (std::uint32_t i = 0; i < 300; ++i) {
        crowded.push_back(0x12345678 + i / 3);
        crowded.push_back(0xffffffff - i / 2);
    }
    check_nearest_avx2(Ring(crowded), 0.4);
}

TEST(provider_ring, successors_of_any_number_of_points) {
    for (const std::uint32_t count : {1U, 2U, 3U, 8U, 9U, 80U, 800U, 8'000U}) {
        const Ring ring(spread(count));
        check(ring);
        check_rounds(ring);
    }
}

TEST(provider_ring, successors_where_nearly_all_buckets_are_empty) {
    for (const std::uint32_t count : {1U, 8U, 80U}) {
        const Ring ring(spread(count), 100'000);
        check(ring);
        check_rounds(ring);
    }
}

TEST(provider_ring, successors_where_points_fall_together) {
    std::vector<std::uint32_t> positions = spread(800);
    for (std::uint32_t i = 0; i < 300; ++i) {
        positions.push_back(0x12345678 + i / 3);
        positions.push_back(0xffffffff - i / 2);
    }
    check(Ring(positions));
    check_rounds(Ring(positions));
    for (const std::uint32_t position : {0U, 77U, 0x80000000U, 0xffffffffU}) {
        const Ring ring(std::vector<std::uint32_t>(100, position));
        check(ring);
        check_rounds(ring);
    }
}

}  // namespace

}  // namespace posthaste::routing
