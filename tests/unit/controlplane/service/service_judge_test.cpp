// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/service_judge.h"

#include <gtest/gtest.h>

#include <optional>

namespace posthaste::controlplane {
namespace {

using routing::RouterCondition;

class ServiceJudgeTest : public testing::Test {
  protected:
    // Another router gives this answer ten times a second.
    ServiceState after(std::uint64_t ms, std::optional<bool> answer = std::nullopt) {
        ServiceState state = judge_.judge(facts_, now_ms_);
        for (const std::uint64_t end_ms = now_ms_ + ms; now_ms_ < end_ms;) {
            if (answer && now_ms_ % 100 == 0) {
                judge_.take_answer(*answer, now_ms_);
            }
            facts_.path_tests += tested_ ? 1 : 0;
            state = judge_.judge(facts_, now_ms_ += 10);
        }
        return state;
    }

    ServiceJudge judge_;
    ServiceFacts facts_{.others_expected = true};
    bool tested_ = false;
    std::uint64_t now_ms_ = 10'000;
};

constexpr ServiceState kStays{RouterCondition::cut_off, Fitness::keeps, false};
constexpr ServiceState kLeavesItToVrrp{RouterCondition::cut_off, Fitness::yields, false};
constexpr ServiceState kGivesAway{RouterCondition::cut_off, Fitness::yields, true};
constexpr ServiceState kNoMoves{RouterCondition::no_moves, Fitness::keeps, false};

TEST_F(ServiceJudgeTest, a_router_without_others_is_well) {
    facts_.others_expected = false;
    EXPECT_EQ(after(5'000), ServiceState{});
}

TEST_F(ServiceJudgeTest, a_router_without_sessions_keeps_its_agents_but_wants_no_more) {
    facts_.reaches_other = facts_.lacks_sessions = true;
    EXPECT_EQ(after(5'000), kNoMoves);
}

TEST_F(ServiceJudgeTest, agents_go_while_another_router_says_that_it_is_able) {
    EXPECT_EQ(after(250, true), kGivesAway);
    EXPECT_EQ(after(1'000, false), kStays);
    EXPECT_EQ(after(300, true), kGivesAway);
    facts_.reaches_other = true;
    EXPECT_EQ(after(0), ServiceState{});
}

TEST_F(ServiceJudgeTest, nothing_moves_if_the_others_notice_the_same_fault_a_little_later) {
    facts_.hears_able_master = true;
    EXPECT_EQ(after(110, true), kStays);
    EXPECT_EQ(after(200, false), kStays);
    EXPECT_EQ(after(5'000, false), kStays);
}

TEST_F(ServiceJudgeTest, without_answers_only_an_able_master_shows_a_better_router) {
    EXPECT_EQ(after(5'000), kLeavesItToVrrp);
    facts_.hears_able_master = true;
    EXPECT_EQ(after(0), kGivesAway);
}

TEST_F(ServiceJudgeTest, a_router_that_has_not_joined_gives_way_to_one_that_knows_it) {
    facts_ = {.in_cluster = false};
    tested_ = true;
    EXPECT_EQ(after(900), kNoMoves);
    EXPECT_EQ(after(200), kGivesAway);
    tested_ = false;
    EXPECT_EQ(after(1'000), kLeavesItToVrrp);
}

TEST_F(ServiceJudgeTest, a_router_without_seeds_is_its_own_cluster_unless_another_one_knows_it) {
    facts_ = {.in_cluster = false, .may_be_first = true};
    EXPECT_EQ(after(2'000), ServiceState{});
    tested_ = true;
    EXPECT_EQ(after(1'100), kGivesAway);
}

}  // namespace
}  // namespace posthaste::controlplane
