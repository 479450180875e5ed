// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/shed_budget.h"

#include <gtest/gtest.h>

using posthaste::dataplane::ShedBudget;

namespace {

constexpr std::uint64_t kBudgetCyclesPerMs = 1'000;

// The share of 100 s that goes to shedding, if the worker forwards for `between` cycles each time.
double share_of_shedding(ShedBudget& budget, std::uint64_t& now, std::uint64_t between) {
    constexpr std::uint64_t kCycles = 100'000 * kBudgetCyclesPerMs;
    std::uint64_t shedding = 0;
    for (const std::uint64_t end = now + kCycles; now < end; now += between) {
        if (budget.allows(now)) {
            budget.spend(now += 10);
            shedding += 10;
        }
    }
    return static_cast<double>(shedding) / kCycles;
}

}  // namespace

TEST(shed_budget, an_endless_flood_leaves_most_of_the_time_for_forwarding) {
    ShedBudget budget(kBudgetCyclesPerMs);
    std::uint64_t now = 1'000'000;
    EXPECT_NEAR(share_of_shedding(budget, now, 50), 1.0 / ShedBudget::kShareInLongFlood, 0.001);
}

TEST(shed_budget, a_surplus_that_takes_less_than_a_sixteenth_is_shed_also_after_a_flood) {
    ShedBudget budget(kBudgetCyclesPerMs);
    std::uint64_t now = 1'000'000;
    share_of_shedding(budget, now, 50);
    now += 30 * kBudgetCyclesPerMs;
    EXPECT_NEAR(share_of_shedding(budget, now, 160), 1.0 / 17, 0.001);
}

TEST(shed_budget, errors_are_limited_in_each_period) {
    ShedBudget budget(1'000);
    for (const std::uint32_t now_ms : {4U, 8U}) {
        EXPECT_TRUE(budget.allows_errors(now_ms));
        budget.spend_errors(now_ms, ShedBudget::kErrorsPerPeriod - 1);
        EXPECT_TRUE(budget.allows_errors(now_ms));
        budget.spend_errors(now_ms, 1);
        EXPECT_FALSE(budget.allows_errors(now_ms + 3));
    }
}

TEST(shed_budget, a_pause_of_the_worker_does_not_stop_shedding) {
    ShedBudget budget(1'000);
    ASSERT_TRUE(budget.allows(1'000'000));
    budget.spend(4'000'000);
    static_cast<void>(budget.allows(4'000'000));
    EXPECT_TRUE(budget.allows(4'000'001));
}
