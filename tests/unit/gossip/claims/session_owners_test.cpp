// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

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

TEST(session_owners, change_nothing_that_earlier_releases_compare) {
    support::PlaneGroup with(1);
    support::PlaneGroup without(1);
    ASSERT_TRUE(with[1].own().attach(support::numbered_id(1), {.owner = {{7}}}, 1'000));
    ASSERT_TRUE(without[1].own().attach(support::numbered_id(1), {}, 1'000));
    EXPECT_EQ(with[1].store().root(), without[1].store().root());
}

}  // namespace posthaste::gossip::claims
