// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/retry_schedule.h"

#include <gtest/gtest.h>

using posthaste::routing::RetrySchedule;

TEST(retry_schedule, spreads_a_herd_at_the_rate_and_no_further_than_its_limit) {
    RetrySchedule schedule;
    for (std::uint32_t i = 0; i < 1'995; ++i) {
        ASSERT_EQ(schedule.take(7, 100), RetrySchedule::kWaitMinMs + 10 * i);
    }
    EXPECT_EQ(schedule.take(7, 100), std::nullopt);
    EXPECT_EQ(schedule.take(1'007, 100), 19'000U);
}

TEST(retry_schedule, begins_anew_after_a_pause_also_where_the_clock_wraps) {
    RetrySchedule schedule;
    for (int i = 0; i < 100; ++i) {
        ASSERT_TRUE(schedule.take(0xffff'ff00, 100));
    }
    EXPECT_EQ(schedule.take(0xffff'ff00 + 400, 100), RetrySchedule::kWaitMinMs + 600);
    EXPECT_EQ(schedule.take(5'000, 100), RetrySchedule::kWaitMinMs);
}

TEST(retry_schedule, a_worker_whose_clock_lags_continues_the_schedule) {
    RetrySchedule schedule;
    for (std::uint32_t i = 0; i < 10; ++i) {
        EXPECT_EQ(schedule.take(5'000 - i % 2, 100), RetrySchedule::kWaitMinMs + 10 * i);
    }
}
