// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <vector>

#include "tests/support/plane_pair.h"

namespace posthaste::gossip::claims {

TEST(session_owners, arrive_by_snapshot_by_push_and_from_a_third_router) {
    support::PlaneGroup planes(3);
    const auto key_of = [](std::uint8_t number) {
        return routing::Fingerprint{{static_cast<std::uint8_t>(number % 3)}};
    };
    for (std::uint8_t number = 1; number <= 20; ++number) {
        ASSERT_TRUE(planes[1].own().attach(
            support::numbered_id(number), {.owner = key_of(number)}, planes.now_ms));
        if (number == 10) {
            planes.connect(1, 2);
            planes.pass(500);
        }
    }
    planes.pass(500);
    EXPECT_GT(planes[2].counters().pushes_applied, 0U);
    planes.connect(2, 3);
    planes.pass(2'000);
    for (std::uint8_t number = 1; number <= 20; ++number) {
        EXPECT_EQ(planes[3].store().best(support::numbered_id(number)).value().body.owner,
                  key_of(number));
    }
}

TEST(session_owners, are_not_part_of_the_digest) {
    support::PlaneGroup with(1);
    support::PlaneGroup without(1);
    ASSERT_TRUE(with[1].own().attach(support::numbered_id(1), {.owner = {{7}}}, 1'000));
    ASSERT_TRUE(without[1].own().attach(support::numbered_id(1), {}, 1'000));
    EXPECT_EQ(with[1].store().root(), without[1].store().root());
}

// Routers of different releases compare these numbers.
TEST(session_owners, the_digest_of_a_claim_never_changes) {
    support::PlaneGroup planes(1);
    const Attachment attachment{.epoch = 3, .owner = {{7}}, .tenant = 9, .extended = true};
    ASSERT_TRUE(planes[1].own().attach(support::numbered_id(1), attachment, 1'000));
    EXPECT_EQ(planes[1].store().row(RouterId{1}).value().fingerprint, 0xa4aecf34e1f42aacU);
    EXPECT_EQ(planes[1].store().root(), 0xd0d3ffb600242826U);
}

// Routers of 1.5.0 expect these kinds of message, in this order.
TEST(session_owners, tenants_and_owners_precede_a_chunk_as_separate_messages) {
    support::PlaneGroup planes(1);
    const std::uint64_t now_ms = planes.now_ms;
    const auto cluster = cluster_hash("posthaste");
    ASSERT_TRUE(
        planes[1].own().attach(support::numbered_id(1), {.owner = {{7}}, .tenant = 9}, now_ms));
    ASSERT_TRUE(planes[1].connect(9, false, std::nullopt, now_ms));
    for (const Message& message :
         {Message(Hello{RouterId{2}}), Message(Pull{1, RouterId{1}, {}, 0})}) {
        planes[1].receive(9, encode(message, cluster), now_ms);
    }
    planes[1].on_timer(now_ms + 10);
    FrameReader frames(cluster);
    frames.add(planes[1].take_output(9, kFrameBytesMax, now_ms + 10));
    std::vector<int> kinds;
    for (auto frame = frames.next(); frame && *frame; frame = frames.next()) {
        kinds.push_back(static_cast<int>((*frame)->kind));
    }
    constexpr int kTenants = 25;
    constexpr int kOwners = 22;
    constexpr int kChunk = 6;
    EXPECT_TRUE(std::ranges::contains_subrange(kinds, std::array{kTenants, kOwners, kChunk}))
        << testing::PrintToString(kinds);
}

}  // namespace posthaste::gossip::claims
