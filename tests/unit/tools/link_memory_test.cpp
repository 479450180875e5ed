// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <list>

#include "tools/link/quic/memory.h"
#include "tools/link/quic/window.h"

namespace posthaste::link {
namespace {

// So many streams of one peer, each as large as it can get.
std::list<Allowance> grown(const std::shared_ptr<Share>& share, int count) {
    std::list<Allowance> streams;
    for (; count > 0; --count) {
        Allowance& added = streams.emplace_back(share);
        for (int step = 0; step < 10; ++step) {
            added.grow();
        }
    }
    return streams;
}

TEST(LinkMemory, a_peer_leaves_half_of_the_reserve_and_gives_its_part_back) {
    for (int round = 0; round < 2; ++round) {
        const auto greedy = std::make_shared<Share>();
        const std::list<Allowance> many = grown(greedy, 100);
        EXPECT_EQ(greedy->borrowed, kReserveBytes / 2);
        EXPECT_EQ(many.back().bytes(), kStreamBytes);
        const std::list<Allowance> one = grown(std::make_shared<Share>(), 1);
        EXPECT_EQ(one.front().bytes(), kStreamBytesMax);
        EXPECT_TRUE(many.front().exceeds_share());
        EXPECT_FALSE(one.front().exceeds_share());
    }
}

TEST(LinkMemory, an_idle_stream_gives_its_window_back_and_grants_no_more) {
    const auto share = std::make_shared<Share>();
    Window window(share, {});
    while (window.bytes() < kStreamBytesMax) {
        EXPECT_GE(window.consume(kStreamBytes, 100ms, {}), kStreamBytes);
    }
    window.review(0);
    EXPECT_EQ(window.bytes(), kStreamBytesMax);
    window.review(0);
    EXPECT_EQ(share->borrowed, 0U);
    EXPECT_EQ(window.consume(kStreamBytesMax - kStreamBytes + 7, 100ms, Time(60s)), 7U);
}

TEST(LinkMemory, bytes_for_windows_that_were_given_back_have_a_limit_for_each_peer) {
    const auto share = std::make_shared<Share>();
    std::list<Allowance> streams;
    while (streams.size() < 1000 && streams.emplace_back(share).cover(kStreamBytesMax)) {
    }
    EXPECT_LE(share->borrowed, kOverdrawnBytes / 2);
    EXPECT_GT(share->borrowed, kOverdrawnBytes / 2 - kStreamBytesMax);
    EXPECT_TRUE(Allowance(std::make_shared<Share>()).cover(kStreamBytesMax));
}

TEST(LinkMemory, a_new_connection_is_refused_while_the_present_ones_still_get_memory) {
    for (int round = 0; round < 2; ++round) {
        QuicMemory connection;
        const ngtcp2_mem& memory = *connection.functions();
        void* const self = memory.user_data;
        void* const most =
            memory.realloc(memory.calloc(10, 10, self), kQuicBytesMax / 2 - (8 << 20), self);
        const auto share = std::make_shared<Share>();
        connection.move_to(share);
        EXPECT_FALSE(share->has_room());
        EXPECT_TRUE(Share().has_room());
        void* const more = memory.malloc(4 << 20, self);
        EXPECT_NE(more, nullptr);
        EXPECT_EQ(memory.calloc(8 << 20, 1, self), nullptr);
        memory.free(more, self);
        memory.free(most, self);
        EXPECT_EQ(share->quic, 0U);
    }
}

}  // namespace
}  // namespace posthaste::link
