// SPDX-License-Identifier: BSD-3-Clause
// Cells give the answer of the ring's definition or none, whatever the positions of the points.
#include "routing/selection/ring_cells.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace posthaste::routing {
namespace {

class ring_cells : public testing::Test {
  protected:
    void SetUp() override {
        if (!__builtin_cpu_supports("avx2")) {
            GTEST_SKIP() << "this CPU has no AVX2 or no AES instructions";
        }
    }

    // Positions have only the bits of `mask`, from `origin` on.
    void fill(std::uint32_t providers, std::uint32_t mask = ~0U, std::uint32_t origin = 0) {
        points.clear();
        for (std::uint32_t i = 0; i < providers * ProviderRing::kPoints; ++i) {
            points.push_back({origin + static_cast<std::uint32_t>(random() & mask), i % providers});
        }
        std::ranges::sort(points, {}, &RingPoint::position);
        const std::uint32_t bits = ProviderRing::bits_for(providers);
        std::vector<std::uint32_t> words(ProviderRing::words_for(points.size(), bits));
        ProviderRing::Writer writer(words.data(), bits);
        for (const RingPoint& point : points) {
            writer.put(point);
        }
        cells.resize(std::size_t{providers} * RingCell::kPerProvider);
        fill_cells(writer.finish(), cells);
    }

    // kEnd: two providers are equally near.
    [[nodiscard]] std::uint32_t nearest(RingKey key) const {
        std::uint64_t least = UINT64_MAX;
        std::uint32_t row = RingPoint::kEnd;
        for (const RingPoint& point : points) {
            if (const std::uint64_t distance = key.distance(point.position); distance <= least) {
                row = distance < least || row == point.provider ? point.provider : RingPoint::kEnd;
                least = distance;
            }
        }
        return row;
    }

    POSTHASTE_AVX2 void check(std::uint64_t number) {
        const RingKey key(number);
        const CellMatch match = match_cell(cell_at(cells, key.position), number);
        const std::size_t row = match.is_winner() ? match.row : search_two_cells(cells, number);
        ++by_cells_read[match.is_winner() ? 1 : row != RingPoint::kEnd ? 2 : 0];
        if (row != RingPoint::kEnd) {
            ASSERT_EQ(row, nearest(key)) << points.size() << " points, key " << number;
        }
    }

    std::mt19937_64 random{1};
    std::vector<RingPoint> points;
    std::vector<RingCell> cells;
    std::array<unsigned, 3> by_cells_read{};  // 0: no answer
};

TEST_F(ring_cells, answer_nearly_all_keys_as_the_ring_does_at_every_size) {
    for (std::uint32_t providers = 2; providers <= RingCell::kRowsMax; ++providers) {
        fill(providers);
        for (unsigned i = 0; i < 4'000 / providers; ++i) {
            check(random());
        }
    }
    EXPECT_GT(by_cells_read[2], 100U);
    EXPECT_LT(by_cells_read[2], by_cells_read[1] / 40);
    EXPECT_LT(by_cells_read[0], by_cells_read[1] / 200);
}

TEST_F(ring_cells, give_no_wrong_answer_where_points_crowd_or_coincide) {
    for (const std::uint32_t mask : {~0U, 0U, 0xffU, 0xfffffffU, 0x3fffffffU, 0xf8000003U}) {
        for (const std::uint32_t providers : {1U, 2U, 3U, 9U}) {
            for (const std::uint32_t origin : {0U, 0xffffffc0U, 0x55555550U}) {
                fill(providers, mask, origin);
                for (const RingPoint& point : points) {
                    for (const std::uint32_t before : {0U, 1U, 64U, 100'000U, ~0U}) {
                        check(random() << 32 | (point.position - before));
                        check(random());
                    }
                }
            }
        }
    }
    EXPECT_GT(by_cells_read[1], 1'000U);
}

}  // namespace
}  // namespace posthaste::routing
