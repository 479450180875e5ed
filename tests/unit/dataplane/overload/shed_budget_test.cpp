// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/shed_budget.h"

#include <gtest/gtest.h>

using posthaste::dataplane::ShedBudget;

TEST(shed_budget, an_endless_flood_leaves_most_of_the_time_for_forwarding) {
    constexpr std::uint64_t kCyclesPerMs = 1'000;
    ShedBudget budget(kCyclesPerMs);
    std::uint64_t now = 1'000'000;
    std::uint64_t shedding = 0;
    const std::uint64_t end = now + 10'000 * kCyclesPerMs;
    while (now < end) {
        const bool sheds = budget.allows(now);
        now += sheds ? 7 : 50;
        if (sheds) {
            budget.spend(now);
            shedding += 7;
        }
    }
    EXPECT_NEAR(
        static_cast<double>(shedding) / (10'000 * kCyclesPerMs), 1.0 / ShedBudget::kShare, 0.01);
}

TEST(shed_budget, a_pause_of_the_worker_does_not_stop_shedding) {
    ShedBudget budget(1'000);
    ASSERT_TRUE(budget.allows(1'000'000));
    budget.spend(4'000'000);
    static_cast<void>(budget.allows(4'000'000));
    EXPECT_TRUE(budget.allows(4'000'001));
}
