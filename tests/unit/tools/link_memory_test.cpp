// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <array>

#include "tools/link/quic/memory.h"

namespace posthaste::link {
namespace {

TEST(LinkMemory, streams_share_the_reserve_and_give_it_back) {
    for (int round = 0; round < 2; ++round) {
        std::array<Allowance, 20> streams;
        std::size_t borrowed = 0;
        for (Allowance& each : streams) {
            while (const std::size_t more = each.grow()) {
                borrowed += more;
            }
        }
        EXPECT_EQ(borrowed, kReserveBytes);
        EXPECT_EQ(streams.front().bytes(), kStreamBytesMax);
        EXPECT_EQ(streams.back().bytes(), kStreamBytes);
    }
}

TEST(LinkMemory, quic_gets_no_more_than_its_limit) {
    const ngtcp2_mem& memory = *quic_memory();
    constexpr std::size_t kOverHalf = kQuicBytesMax / 2 + 1;
    for (int round = 0; round < 2; ++round) {
        void* const piece = memory.realloc(memory.calloc(10, 10, nullptr), kOverHalf, nullptr);
        ASSERT_NE(piece, nullptr);
        EXPECT_EQ(memory.malloc(kOverHalf, nullptr), nullptr);
        EXPECT_EQ(memory.calloc(kOverHalf, 1, nullptr), nullptr);
        memory.free(piece, nullptr);
    }
}

}  // namespace
}  // namespace posthaste::link
