// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/fair_shares.h"

#include <gtest/gtest.h>

#include <array>

#include "routing/base/queue_shares.h"
#include "routing/base/shared_rate.h"

namespace posthaste::routing {
namespace {

// Takes places one by one until there is no more room, and returns how many.
std::uint64_t fill(FairShares& shares, std::size_t user, std::uint64_t& all) {
    std::uint64_t taken = 0;
    for (; shares.may_add(user, 1, all); ++taken) {
        shares.add(user);
        ++all;
    }
    return taken;
}

TEST(fair_shares, a_single_user_gets_all) {
    FairShares shares({.places = 100, .users = 1, .reserve_percent = 20});
    std::uint64_t all = 0;
    EXPECT_EQ(fill(shares, 3, all), 100U);
}

TEST(fair_shares, each_user_finds_its_part_whoever_came_first) {
    FairShares shares({.places = 100, .users = 4, .reserve_percent = 20});
    std::uint64_t all = 0;
    EXPECT_EQ(fill(shares, 0, all), 85U);
    EXPECT_EQ(fill(shares, 1, all), 5U);
    EXPECT_EQ(fill(shares, 2, all), 5U);
    EXPECT_EQ(fill(shares, 3, all), 5U);
    shares.remove(0, 10);
    all -= 10;
    EXPECT_EQ(fill(shares, 2, all), 10U) << "the parts are all in use, so the rest is free for all";
}

TEST(fair_shares, a_table_of_a_few_places_has_parts_too) {
    FairShares shares({.places = 64, .users = 8, .reserve_percent = 10});
    EXPECT_EQ(shares.part(), 1U);
    shares.set_limits({.places = 4, .users = 2, .reserve_percent = 10});
    EXPECT_EQ(shares.part(), 0U) << "a part would be a quarter of it";
}

TEST(fair_shares, places_taken_out_of_the_reserve_leave_the_rest_to_small_users) {
    FairShares shares({.places = 100, .users = 2, .reserve_percent = 20});
    std::uint64_t all = 95;  // static routes
    EXPECT_EQ(fill(shares, 0, all), 5U);
}

TEST(shared_rate, a_busy_user_leaves_the_others_their_part) {
    SharedRate rate({.places = 100, .users = 2, .reserve_percent = 20});
    const auto take_all = [&rate](std::size_t user, std::uint32_t now_ms) {
        unsigned count = 0;
        while (rate.take(user, now_ms)) {
            ++count;
        }
        return count;
    };
    EXPECT_EQ(take_all(0, 0), 90U);
    EXPECT_EQ(take_all(1, 0), 10U);
    EXPECT_EQ(take_all(0, 500), 45U);
    EXPECT_EQ(take_all(1, 500), 5U);
}

TEST(shared_rate, a_single_user_has_the_whole_rate) {
    SharedRate rate({.places = 3, .users = 1, .reserve_percent = 20});
    EXPECT_TRUE(rate.take(7, 0));
    EXPECT_TRUE(rate.take(7, 0));
    EXPECT_TRUE(rate.take(7, 0));
    EXPECT_FALSE(rate.take(7, 0));
}

TEST(queue_shares, a_socket_leaves_places_to_its_tenant_and_a_tenant_to_the_others) {
    QueueShares shares(10);
    std::uint64_t room = 1'000;
    for (; shares.may_add({1, 0}, room); --room) {
        shares.add({1, 0});
    }
    EXPECT_EQ(room, 166U);
    for (std::uint32_t socket = 1; shares.may_add({1, socket}, room); ++socket, --room) {
        shares.add({1, socket});
    }
    EXPECT_EQ(room, 90U);
    EXPECT_TRUE(shares.may_add({2, 0}, room));
}

TEST(rate_loans, many_sockets_do_not_multiply_the_share_of_a_tenant) {
    TokenBucket bucket(1'000);
    RateLoans loans;
    loans.set_limits(1'000, 10);
    std::array<unsigned, 2> served{};
    for (std::uint32_t now_ms = 0; now_ms < 10'000; ++now_ms) {
        const auto take = [&] { return bucket.take(now_ms); };
        for (std::uint32_t i = 0; i < 10; ++i) {
            served[0] += loans.take({1, 1 + (10 * now_ms + i) % 1'000}, take) ? 1 : 0;
        }
        served[1] += now_ms % 5 == 0 && loans.take({2, 0}, take) ? 1 : 0;
    }
    EXPECT_EQ(served[1], 2'000U);
    EXPECT_NEAR(served[0] + served[1], 11'050, 50);  // with the burst and the open loans
}

}  // namespace
}  // namespace posthaste::routing
