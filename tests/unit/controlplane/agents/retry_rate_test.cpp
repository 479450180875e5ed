// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/retry_rate.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

class retry_rate : public testing::Test {
  protected:
    retry_rate() { rate_.set_limit(100'000); }

    std::uint32_t after(std::uint64_t ms, std::uint64_t per_second, bool has_backlog) {
        for (const std::uint64_t end_ms = now_ms_ + ms; now_ms_ < end_ms;) {
            if (has_backlog) {
                rate_.note_backlog();
            }
            rate_.update(completed_ += per_second / 100, now_ms_ += 10);
        }
        return rate_.per_second();
    }

    RetryRate rate_;
    std::uint64_t now_ms_ = 0;
    std::uint64_t completed_ = 0;
};

TEST_F(retry_rate, follows_what_is_completed_during_a_backlog) {
    EXPECT_EQ(after(1'000, 200, false), 100'000U) << "a light load says nothing of the capacity";
    EXPECT_EQ(after(1'000, 4'000, true), 6'000U);
    EXPECT_EQ(after(100, 20'000, true), 30'000U);
    EXPECT_EQ(after(2'000, 0, true), RetryRate::kPerSecondMin);
    EXPECT_EQ(after(100, 90'000, true), 100'000U);
}

TEST_F(retry_rate, is_kept_while_the_herd_returns_and_then_forgotten) {
    after(1'000, 4'000, true);
    EXPECT_EQ(after(10'000, 100, false), 6'000U);
    EXPECT_EQ(after(11'000, 100, false), 100'000U);
}

}  // namespace
}  // namespace posthaste::controlplane
