// SPDX-License-Identifier: BSD-3-Clause
// Goal: the clock of claims follows the wall clock, and timers can rely on it. Method: a wall clock
// that drifts and jumps.
#include "controlplane/cluster/claims_clock.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

constexpr std::uint64_t kWallMs = 1'800'000'000'000;

TEST(claims_clock, follows_the_wall_clock) {
    ClaimsClock clock(kWallMs);
    EXPECT_EQ(clock.ms(7), kWallMs + 7);
    clock.follow(kWallMs + 10);
    EXPECT_EQ(clock.ms(1'000), kWallMs + 1'010);
    clock.follow(kWallMs - 10);
    EXPECT_EQ(clock.ms(2'000), kWallMs + 1'990);
}

TEST(claims_clock, a_date_that_is_wrong_for_a_second_changes_little) {
    constexpr std::uint64_t kDayMs = 86'400'000;
    for (const std::uint64_t wrong_ms : {kWallMs - kDayMs, kWallMs + kDayMs}) {
        ClaimsClock clock(kWallMs);
        clock.follow(wrong_ms);
        std::uint64_t last = clock.ms(1);
        for (std::uint64_t now_ms = 2; now_ms < 1'000; now_ms += 1 + now_ms % 40) {
            const std::uint64_t next = clock.ms(now_ms);
            EXPECT_GE(next, last) << "it never goes back";
            EXPECT_EQ(clock.ms(now_ms), next) << "an instant has one time";
            last = next;
        }
        clock.follow(kWallMs);
        EXPECT_EQ(clock.ms(3'000), kWallMs + 3'000);
    }
}

TEST(claims_clock, leaps_by_the_time_for_which_the_machine_has_slept) {
    ClaimsClock clock(kWallMs);
    clock.note_sleep(5'000);
    EXPECT_EQ(clock.ms(0), kWallMs) << "the router's own clock ran in this sleep";
    clock.follow(kWallMs + 90'000);
    clock.note_sleep(65'000);
    clock.note_sleep(65'000);
    EXPECT_EQ(clock.ms(0), kWallMs + 60'000);
}

TEST(claims_clock, leaps_when_the_date_was_missing) {
    ClaimsClock clock(0);
    clock.follow(kWallMs);
    EXPECT_EQ(clock.ms(100), kWallMs + 100);
}

}  // namespace
}  // namespace posthaste::controlplane
