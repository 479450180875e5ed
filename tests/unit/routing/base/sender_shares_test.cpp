// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/sender_shares.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

namespace {

using posthaste::routing::FairRate;
using posthaste::routing::ShareUser;

struct RateDemand {
    std::uint32_t group = ShareUser::first_tenant;
    std::uint32_t ids = 1;
    std::uint32_t every_ms = 1;
    unsigned burst = 5;
};

// What each gets in 10 s. The earlier ones ask first.
std::vector<unsigned> granted_to(std::uint32_t per_second, const std::vector<RateDemand>& demands) {
    FairRate rate(per_second);
    std::vector<unsigned> granted(demands.size());
    for (std::uint32_t ms = 1; ms <= 10'000; ++ms) {
        for (std::size_t i = 0; i < demands.size(); ++i) {
            const RateDemand& demand = demands[i];
            for (unsigned n = 0; ms % demand.every_ms == 0 && n < demand.burst; ++n) {
                granted[i] += rate.take({demand.group, {i, ms % demand.ids}}, ms - 5'000) ? 1 : 0;
            }
        }
    }
    return granted;
}

}  // namespace

TEST(sender_shares, a_single_sender_gets_nearly_all_and_no_more) {
    EXPECT_NEAR(granted_to(500, {{}})[0], 5'400, 100);
    EXPECT_EQ(granted_to(1, {{}})[0], 10U);
    EXPECT_EQ(granted_to(0, {{}})[0], 0U);
}

TEST(sender_shares, a_flood_takes_nothing_from_a_modest_agent_of_its_tenant) {
    EXPECT_EQ(granted_to(500, {{}, {.every_ms = 2'400, .burst = 30}})[1], 120U);
    EXPECT_EQ(granted_to(5, {{}, {.every_ms = 900, .burst = 1}})[1], 11U);
}

TEST(sender_shares, many_ids_take_nothing_from_a_modest_tenant) {
    const RateDemand many{.group = ShareUser::unregistered, .ids = 10'000};
    EXPECT_EQ(granted_to(500, {many, {.every_ms = 10, .burst = 1}})[1], 1'000U);
    EXPECT_GT(granted_to(500, {many, {}})[1], 5'000U / 3);
}

TEST(sender_shares, floods_get_equal_parts) {
    const auto granted = granted_to(500, {{.burst = 20}, {}});
    EXPECT_NEAR(granted[0], granted[1], 400);
}

TEST(sender_shares, threads_with_different_clocks_share_one_limit) {
    FairRate rate(10'000);
    ASSERT_TRUE(rate.take({}, 5'000));
    std::atomic<unsigned> granted = 1;
    const auto flood = [&](std::uint32_t now_ms) {
        for (unsigned i = 0; i < 20'000; ++i) {
            granted += rate.take({}, now_ms) ? 1 : 0;
        }
    };
    std::thread lagging(flood, 4'990U);
    flood(5'000);
    lagging.join();
    EXPECT_GE(granted.load(), 8'500U);
    EXPECT_LE(granted.load(), 10'000U);
}
