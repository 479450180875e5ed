// SPDX-License-Identifier: BSD-3-Clause
// Goal: messages to agents that are being asked for wait for the answer, within their bounds, and
// each comes back once. Method: frames are numbers; the test is the control thread.
#include "controlplane/routes/route_waits.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "tests/support/hash_key.h"
#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {
namespace {

constexpr HoldLimits kThreeEach{.per_neighbour = 3, .total = 5, .hold_ms = 100};

HeldFrame numbered_frame(std::uint64_t number, std::uint64_t now_ms = 0) {
    HeldFrame frame;
    frame.handle = number;
    frame.held_at_ms = now_ms;
    return frame;
}

std::vector<std::uint64_t> numbers_of(const std::vector<HeldFrame>& frames) {
    std::vector<std::uint64_t> numbers;
    for (const HeldFrame& frame : frames) {
        numbers.push_back(frame.handle);
    }
    return numbers;
}

TEST(route_waits, frames_of_an_agent_come_back_in_order_with_the_answer) {
    const routing::AgentId known = support::numbered_id(1);
    const routing::AgentId unknown = support::numbered_id(2);
    const routing::AgentId awaited = support::numbered_id(3);
    RouteWaits waits(kThreeEach, support::hash_key(1));
    EXPECT_TRUE(waits.hold(known, numbered_frame(1)));
    EXPECT_TRUE(waits.hold(unknown, numbered_frame(2)));
    EXPECT_TRUE(waits.hold(known, numbered_frame(3)));
    EXPECT_TRUE(waits.hold(awaited, numbered_frame(4)));
    const auto settled = waits.take_settled(
        [&](const routing::AgentId& agent) {
            return agent == known     ? RouteWaits::Answer::known
                   : agent == unknown ? RouteWaits::Answer::unknown
                                      : RouteWaits::Answer::awaited;
        },
        1);
    std::vector<std::uint64_t> answered = numbers_of(settled.answered);
    EXPECT_LT(std::ranges::find(answered, 1U), std::ranges::find(answered, 3U)) << "in order";
    std::ranges::sort(answered);
    EXPECT_EQ(answered, (std::vector<std::uint64_t>{1, 2, 3}));
    EXPECT_EQ(waits.size(), 1U);
    EXPECT_EQ(numbers_of(waits.take_all()), std::vector<std::uint64_t>{4});
    EXPECT_EQ(waits.size(), 0U);
}

TEST(route_waits, no_answer_within_the_limit_is_an_answer) {
    RouteWaits waits(kThreeEach, support::hash_key(1));
    EXPECT_TRUE(waits.hold(support::numbered_id(1), numbered_frame(1, 0)));
    EXPECT_TRUE(waits.hold(support::numbered_id(1), numbered_frame(2, 50)));
    const auto ask = [](const routing::AgentId&) { return RouteWaits::Answer::awaited; };
    EXPECT_TRUE(waits.take_settled(ask, 99).late.empty());
    EXPECT_EQ(numbers_of(waits.take_settled(ask, 100).late), std::vector<std::uint64_t>{1});
    EXPECT_EQ(numbers_of(waits.take_settled(ask, 150).late), std::vector<std::uint64_t>{2});
}

TEST(route_waits, what_exceeds_a_bound_stays_with_the_caller) {
    RouteWaits waits(kThreeEach, support::hash_key(1));
    for (std::uint64_t number = 1; number <= 3; ++number) {
        EXPECT_TRUE(waits.hold(support::numbered_id(1), numbered_frame(number)));
    }
    EXPECT_FALSE(waits.hold(support::numbered_id(1), numbered_frame(4))) << "of one agent";
    EXPECT_TRUE(waits.hold(support::numbered_id(2), numbered_frame(5)));
    EXPECT_TRUE(waits.hold(support::numbered_id(3), numbered_frame(6)));
    EXPECT_FALSE(waits.hold(support::numbered_id(4), numbered_frame(7))) << "in all";
    EXPECT_EQ(waits.take_all().size(), 5U);
}

}  // namespace
}  // namespace posthaste::controlplane
