// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/top_talkers.h"

#include <gtest/gtest.h>

#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {

TEST(top_talkers, a_busy_agent_is_counted_exactly_among_many_others) {
    TopTalkers talkers;
    for (unsigned i = 0; i < 20'000; ++i) {
        talkers.add(support::numbered_id(i % 100 == 0 ? 1 : 2 + i), 10);
    }
    const auto top = talkers.top(1'000'000);
    EXPECT_LE(top.size(), TopTalkers::kAgentsMax);
    EXPECT_EQ(top.at(0).agent, support::numbered_id(1));
    EXPECT_EQ(top.at(0).frames, 2'000U);
}

TEST(top_talkers, a_silent_agent_is_gone_after_two_periods) {
    TopTalkers talkers;
    talkers.add(support::numbered_id(1), 10);
    talkers.advance(5'000);
    EXPECT_EQ(talkers.top(5).size(), 1U);
    talkers.advance(10'000);
    EXPECT_TRUE(talkers.top(5).empty());
    EXPECT_EQ(talkers.since_ms(), 5'000U);
}

}  // namespace posthaste::controlplane
