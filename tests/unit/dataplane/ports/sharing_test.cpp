// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <memory>
#include <random>

#include "dataplane/sockets/link_speed.h"
#include "dataplane/sockets/sharing_peers.h"
#include "dataplane/sockets/train_layout.h"

namespace posthaste::dataplane {
namespace {

using Place = TrainLayout::Place;
using Sharing = TrainLayout::Sharing;

TEST(train_layout, without_sharing_only_the_last_datagram_may_be_shorter) {
    TrainLayout layout(100, Sharing::none, true);
    EXPECT_EQ(layout.add(101), Place::none);
    EXPECT_EQ(layout.add(100), Place::next_datagram);
    EXPECT_EQ(layout.add(99), Place::next_datagram);
    EXPECT_EQ(layout.add(99), Place::none);
    EXPECT_EQ(layout.bytes(), 299U);
}

TEST(train_layout, a_shared_datagram_fits_any_path_or_is_no_longer_than_a_frame) {
    TrainLayout layout(274, Sharing::any_padding, true);
    EXPECT_EQ(layout.add(274), Place::same_datagram);
    EXPECT_EQ(layout.add(64), Place::next_datagram);
    EXPECT_EQ(layout.segment_bytes(), 548U);
    EXPECT_EQ(layout.add(1'000), Place::next_datagram);
    EXPECT_EQ(layout.add(500), Place::next_datagram);
    EXPECT_EQ(layout.add(500), Place::same_datagram);
    EXPECT_EQ(layout.bytes(), 4'000U);
}

TEST(train_layout, small_frames_are_not_padded_to_a_jumbo_size) {
    EXPECT_EQ(TrainLayout(100, Sharing::any_padding, true).add(8'900), Place::none);
    TrainLayout layout(6'000, Sharing::any_padding, true);
    EXPECT_EQ(layout.add(8'900), Place::next_datagram);
    EXPECT_EQ(layout.add(100), Place::next_datagram);
    EXPECT_EQ(layout.add(8'900), Place::none);
}

TEST(train_layout, without_gso_frames_share_one_datagram) {
    TrainLayout layout(300, Sharing::any_padding, false);
    EXPECT_EQ(layout.add(200), Place::same_datagram);
    EXPECT_EQ(layout.add(200), Place::none);
}

TEST(train_layout, a_train_keeps_to_the_limits_of_the_kernel) {
    for (const auto& [bytes, datagrams] : {std::pair{400U, 64U}, std::pair{1'472U, 44U}}) {
        TrainLayout layout(bytes, Sharing::any_padding, true);
        while (layout.add(bytes) != Place::none) {
        }
        EXPECT_EQ(layout.datagrams(), datagrams);
    }
}

TEST(train_layout, little_padding_takes_at_most_a_sixteenth_more_of_the_link) {
    constexpr std::uint32_t kOuterBytes = 42;
    std::mt19937 dice(1);
    for (unsigned i = 0; i < 10'000; ++i) {
        std::uniform_int_distribution<std::uint32_t> lengths(64 + i % 700, 800 + i % 673);
        std::uint32_t useful = lengths(dice);
        TrainLayout layout(useful, Sharing::little_padding, true);
        for (std::uint32_t next = 0; layout.add(next = lengths(dice)) != Place::none;) {
            useful += next;
        }
        ASSERT_LE(layout.bytes() + layout.datagrams() * kOuterBytes,
                  useful + useful / 16 + layout.frames() * kOuterBytes);
    }
}

// For how many of 2 000 ms padding is allowed.
unsigned padded_ms(std::uint32_t megabits_per_second, std::uint32_t unsent_bytes = 0) {
    LinkSpeed speed;
    unsigned padded = 0;
    for (std::uint64_t now_ms = 1; now_ms <= 2'000; ++now_ms) {
        speed.count(125 * megabits_per_second, now_ms, [=] { return unsent_bytes; });
        padded += speed.allows_padding(now_ms) ? 1 : 0;
    }
    return padded;
}

TEST(link_speed, only_a_link_beyond_a_gigabit_gets_any_padding_for_long) {
    EXPECT_EQ(padded_ms(100), 0U);
    EXPECT_EQ(padded_ms(1'000), 80U);
    EXPECT_GE(padded_ms(2'000), 1'990U);
}

TEST(link_speed, bytes_that_wait_in_the_socket_show_no_speed) {
    EXPECT_EQ(padded_ms(2'000, 100'000), 0U);
}

TEST(link_speed, a_nearby_peer_gets_padding_unless_a_queue_stood_within_three_seconds) {
    LinkSpeed speed;
    std::uint64_t now_ms = 0;
    const auto pads_after = [&](unsigned samples, std::uint32_t unsent_bytes) {
        for (; samples != 0; --samples) {
            speed.count(128 << 10, now_ms += 10, [=] { return unsent_bytes; });
        }
        return speed.allows_padding(now_ms, true);
    };
    EXPECT_TRUE(pads_after(3, 100'000));
    EXPECT_TRUE(pads_after(1, 0));
    EXPECT_TRUE(pads_after(3, 100'000));
    EXPECT_FALSE(pads_after(1, 100'000));
    EXPECT_FALSE(pads_after(299, 0));
    EXPECT_TRUE(pads_after(1, 0));
}

TEST(sharing_peers, an_agreement_holds_for_one_port_until_it_is_withdrawn_or_old) {
    const auto peers = std::make_unique<SharingPeers>();
    const routing::IpAddress host{{10, 0, 0, 1}, routing::Family::ipv4};
    const routing::IpAddress other{{10, 0, 0, 2}, routing::Family::ipv4};
    peers->set({host, 1}, true, 5'000);
    peers->set({host, 2}, true, 5'000);
    peers->set({host, 2}, false, 6'000);
    EXPECT_TRUE(peers->has({host, 1}, 24'999));
    EXPECT_FALSE(peers->has({host, 1}, 26'000));
    EXPECT_FALSE(peers->has({host, 2}, 6'000));
    for (std::uint16_t port = 1; port != 0; ++port) {
        ASSERT_FALSE(peers->has({other, port}, 6'000));
        peers->set({other, port}, false, 6'000);
    }
    EXPECT_TRUE(peers->has({host, 1}, 6'000));
}

}  // namespace
}  // namespace posthaste::dataplane
