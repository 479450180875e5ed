// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/settling.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(settling, counts_from_the_time_at_which_the_workers_began) {
    Settling state;
    EXPECT_TRUE(state.is_unsettled(50'000));
    state.note_serving(50'000);
    state.note_serving(52'000);
    EXPECT_TRUE(state.is_unsettled(52'499));
    EXPECT_FALSE(state.is_unsettled(52'500));
}

TEST(settling, a_router_with_seeds_waits_ten_seconds_for_claims) {
    Settling state;
    state.expect_claims();
    state.note_serving(1'000);
    state.note_router(2'000);
    EXPECT_TRUE(state.is_unsettled(10'999));
    EXPECT_FALSE(state.is_unsettled(11'000));
}

TEST(settling, the_first_claims_end_that_wait) {
    Settling state;
    state.expect_claims();
    state.note_serving(1'000);
    state.note_claims(2'000);
    EXPECT_TRUE(state.is_unsettled(4'499));
    EXPECT_FALSE(state.is_unsettled(4'500));
}

TEST(settling, begins_again_with_every_router_that_comes) {
    Settling state;
    state.note_serving(0);
    state.note_router(60'000);
    EXPECT_TRUE(state.is_unsettled(62'499));
    EXPECT_FALSE(state.is_unsettled(62'500));
}

TEST(settling, a_router_that_gave_agents_away_misses_moves_until_it_has_the_claims) {
    Settling state;
    state.note_serving(0);
    state.note_service(false, true, 10'000);
    EXPECT_FALSE(state.may_have_missed_moves(10'000) || state.is_unsettled(10'000));
    state.note_service(true, false, 20'000);
    state.note_service(false, true, 30'000);
    state.note_service(false, false, 30'001);
    state.note_service(false, true, 30'002);
    EXPECT_TRUE(state.may_have_missed_moves(32'499) && state.is_unsettled(32'499));
    EXPECT_FALSE(state.may_have_missed_moves(32'500) || state.is_unsettled(32'500));
}

TEST(settling, a_router_that_has_stood_still_may_have_missed_moves) {
    Settling state;
    state.note_serving(0);
    state.note_cycle(10'000);
    state.note_cycle(10'999);
    EXPECT_FALSE(state.may_have_missed_moves(10'999) || state.is_unsettled(10'999));
    state.note_cycle(12'000);
    EXPECT_TRUE(state.may_have_missed_moves(14'499) && state.is_unsettled(14'499));
    EXPECT_FALSE(state.may_have_missed_moves(14'500) || state.is_unsettled(14'500));
}

}  // namespace posthaste::controlplane

TEST(settling, lasts_while_many_agents_return_and_does_not_begin_again_for_them) {
    posthaste::controlplane::Settling settling;
    settling.note_serving(0);
    for (std::uint64_t second = 0; second <= 10; ++second) {
        settling.note_agents(second * 1'000, 1'000, second * 1'000);
    }
    EXPECT_TRUE(settling.is_unsettled(12'499));
    settling.note_agents(50'000, 1'000, 12'500);
    EXPECT_FALSE(settling.is_unsettled(12'500));
}
