// SPDX-License-Identifier: BSD-3-Clause
// The states of a virtual router, in the order of RFC 5798, section 6.4.
#include "controlplane/shared_address/virtual_router.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

using routing::IpAddress;
using State = VirtualRouterState;

constexpr std::uint64_t kStart = 10'000;

const IpAddress kLower = *IpAddress::from_text("10.0.0.1");
const IpAddress kOwn = *IpAddress::from_text("10.0.0.2");
const IpAddress kHigher = *IpAddress::from_text("10.0.0.3");

HeardRouter heard(std::uint8_t priority,
                  const IpAddress& ip = kLower,
                  std::uint32_t interval_ms = 250) {
    return {.ip = ip, .priority = priority, .interval_ms = interval_ms};
}

VirtualRouterOptions with_priority(std::uint8_t priority, bool preempt = true) {
    return {.priority = priority, .interval_ms = 250, .preempt = preempt, .own = kOwn};
}

class VirtualRouterTest : public testing::Test {
  protected:
    void start(const VirtualRouterOptions& options) {
        router = VirtualRouter(options);
        now_ms = kStart;
        router.start(now_ms);
    }

    // Advances in steps of one millisecond, as the control thread does. Returns how long it took
    // until an advertisement was due.
    std::uint64_t wait_for_advertisement(std::uint64_t longest_ms = 100'000) {
        for (std::uint64_t waited = 0; waited <= longest_ms; ++waited) {
            router.advance(now_ms + waited);
            orders = router.take_orders();
            if (orders.advertise.has_value()) {
                now_ms += waited;
                return waited;
            }
        }
        now_ms += longest_ms;
        return longest_ms + 1;
    }

    void become_master(const VirtualRouterOptions& options) {
        start(options);
        wait_for_advertisement();
        ASSERT_EQ(router.state(), State::master);
    }

    VirtualRouter router{with_priority(100)};
    std::uint64_t now_ms = kStart;
    VirtualRouterOrders orders;
};

TEST_F(VirtualRouterTest, does_nothing_before_it_starts) {
    router.advance(kStart);
    router.receive(heard(0), kStart);
    EXPECT_EQ(router.state(), State::initialize);
    EXPECT_FALSE(router.take_orders().advertise.has_value());
}

TEST_F(VirtualRouterTest, the_owner_of_the_address_becomes_master_at_once) {
    start(with_priority(255));
    orders = router.take_orders();
    EXPECT_EQ(router.state(), State::master);
    EXPECT_EQ(orders.advertise, 255);
    EXPECT_TRUE(orders.announce);
}

TEST_F(VirtualRouterTest,
       a_backup_that_hears_nobody_becomes_master_after_the_master_down_interval) {
    start(with_priority(100));
    EXPECT_EQ(router.state(), State::backup);
    EXPECT_EQ(wait_for_advertisement(), 3 * 250 + 156 * 250 / 256);
    EXPECT_EQ(router.state(), State::master);
    EXPECT_EQ(orders.advertise, 100);
    EXPECT_TRUE(orders.announce);
}

TEST_F(VirtualRouterTest, a_backup_waits_for_the_interval_of_the_master) {
    start(with_priority(100));
    router.receive(heard(200, kLower, 1'000), now_ms);
    EXPECT_EQ(router.other_master(), heard(200, kLower, 1'000));
    EXPECT_EQ(wait_for_advertisement(), 3 * 1'000 + 156 * 1'000 / 256);
}

TEST_F(VirtualRouterTest, a_backup_takes_over_after_the_skew_time_when_the_master_leaves) {
    start(with_priority(100));
    router.receive(heard(200), now_ms);
    router.receive(heard(0), now_ms);
    EXPECT_EQ(wait_for_advertisement(), 156 * 250 / 256);
}

TEST_F(VirtualRouterTest, a_backup_with_a_higher_priority_takes_over_from_a_living_master) {
    start(with_priority(200));
    for (; router.state() == State::backup && now_ms < kStart + 5'000; ++now_ms) {
        if (now_ms % 250 == 0) {
            router.receive(heard(100), now_ms);
        }
        router.advance(now_ms);
    }
    EXPECT_EQ(router.state(), State::master);
}

TEST_F(VirtualRouterTest, without_preemption_a_backup_leaves_the_address_to_any_master) {
    start(with_priority(200, false));
    for (; now_ms < kStart + 5'000; ++now_ms) {
        if (now_ms % 250 == 0) {
            router.receive(heard(100), now_ms);
        }
        router.advance(now_ms);
    }
    EXPECT_EQ(router.state(), State::backup);
}

TEST_F(VirtualRouterTest, a_backup_that_was_paused_still_waits_for_the_master) {
    start(with_priority(100));
    router.receive(heard(200), now_ms);
    now_ms += 10'000;
    EXPECT_GT(wait_for_advertisement(), 3 * 250);
}

TEST_F(VirtualRouterTest, a_backup_does_not_wait_for_its_pause_a_second_time) {
    start(with_priority(100));
    now_ms += 10'000;
    router.receive(heard(200), now_ms);
    router.advance(now_ms);
    EXPECT_EQ(wait_for_advertisement(), router.master_down_ms());
}

TEST_F(VirtualRouterTest, a_backup_that_stops_says_nothing) {
    start(with_priority(100));
    router.stop();
    EXPECT_EQ(router.state(), State::initialize);
    EXPECT_FALSE(router.take_orders().advertise.has_value());
}

TEST_F(VirtualRouterTest, a_master_advertises_itself_in_each_interval) {
    become_master(with_priority(100));
    ++now_ms;
    EXPECT_EQ(wait_for_advertisement(), 249);
    EXPECT_FALSE(orders.announce);
}

TEST_F(VirtualRouterTest, a_master_that_stops_says_so) {
    become_master(with_priority(100));
    router.stop();
    EXPECT_EQ(router.state(), State::initialize);
    EXPECT_EQ(router.take_orders().advertise, 0);
}

TEST_F(VirtualRouterTest, a_master_answers_one_that_leaves) {
    become_master(with_priority(100));
    router.receive(heard(0), now_ms);
    EXPECT_EQ(router.state(), State::master);
    EXPECT_EQ(router.take_orders().advertise, 100);
}

TEST_F(VirtualRouterTest, a_master_yields_to_a_higher_priority) {
    become_master(with_priority(100, false));
    router.receive(heard(101), now_ms);
    EXPECT_EQ(router.state(), State::backup);
    EXPECT_EQ(router.other_master(), heard(101));
    EXPECT_FALSE(router.take_orders().advertise.has_value());
}

TEST_F(VirtualRouterTest, of_two_masters_with_one_priority_the_higher_address_stays) {
    become_master(with_priority(100));
    router.receive(heard(100, kLower), now_ms);
    EXPECT_EQ(router.state(), State::master);
    router.receive(heard(100, kHigher), now_ms);
    EXPECT_EQ(router.state(), State::backup);
}

TEST_F(VirtualRouterTest, a_master_announces_the_address_again_when_another_one_had_it) {
    become_master(with_priority(100));
    router.receive(heard(99), now_ms);
    orders = router.take_orders();
    EXPECT_EQ(orders.advertise, 100);
    EXPECT_TRUE(orders.announce);
}

TEST_F(VirtualRouterTest, a_master_announces_the_address_again_after_it_stood_still) {
    become_master(with_priority(100));
    router.advance(now_ms + 750);
    EXPECT_FALSE(router.take_orders().announce);
    router.advance(now_ms + 750 + 751);
    EXPECT_TRUE(router.take_orders().announce);
}

TEST_F(VirtualRouterTest, a_backup_takes_over_from_a_last_resort_even_without_preemption) {
    start(with_priority(100, false));
    router.receive(heard(kLastResortPriority), now_ms);
    EXPECT_EQ(wait_for_advertisement(), router.skew_ms());
    EXPECT_EQ(router.state(), State::master);
}

TEST_F(VirtualRouterTest, a_last_resort_leaves_the_address_to_another_one) {
    start(with_priority(100));
    router.set_fitness(Fitness::yields, now_ms);
    router.receive(heard(kLastResortPriority), now_ms);
    EXPECT_GT(wait_for_advertisement(), 4 * 250);
    EXPECT_EQ(orders.advertise, kLastResortPriority);
}

TEST_F(VirtualRouterTest, a_master_says_at_once_that_it_yields_and_that_it_is_able_again) {
    become_master(with_priority(100));
    router.set_fitness(Fitness::yields, now_ms);
    EXPECT_EQ(router.take_orders().advertise, kLastResortPriority);
    router.set_fitness(Fitness::able, now_ms);
    EXPECT_EQ(router.take_orders().advertise, 100);
}

TEST_F(VirtualRouterTest, a_master_that_keeps_the_address_is_a_last_resort_once_it_has_lost_it) {
    become_master(with_priority(100));
    router.set_fitness(Fitness::keeps, now_ms);
    EXPECT_EQ(router.priority(), 100);
    router.receive(heard(200), now_ms);
    EXPECT_EQ(router.state(), State::backup);
    EXPECT_EQ(router.priority(), kLastResortPriority);
}

TEST_F(VirtualRouterTest, the_owner_of_the_address_never_yields) {
    start(with_priority(kOwnerPriority));
    router.set_fitness(Fitness::yields, now_ms);
    EXPECT_EQ(router.priority(), kOwnerPriority);
}

TEST_F(VirtualRouterTest, a_new_priority_counts_from_the_next_advertisement_on) {
    become_master(with_priority(100));
    router.set_options(with_priority(50));
    ++now_ms;
    wait_for_advertisement();
    EXPECT_EQ(orders.advertise, 50);
}

}  // namespace
}  // namespace posthaste::controlplane
