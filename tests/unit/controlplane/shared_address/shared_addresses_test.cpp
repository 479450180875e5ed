// SPDX-License-Identifier: BSD-3-Clause
// Two routers that share an address: each gets the frames of the other.
#include "controlplane/shared_address/shared_addresses.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>

namespace posthaste::controlplane {
namespace {

using routing::Drop;
using routing::IpAddress;
using State = VirtualRouterState;

std::vector<PortConfig> port(const char* prefix, std::uint8_t priority) {
    PortConfig made;
    made.name = "edge0";
    made.addresses = {*routing::Prefix::from_text(prefix)};
    made.shared_address = IpAddress::from_text("10.0.0.100");
    made.shared_address_priority = priority;
    return {made};
}

class SharedAddressesTest : public testing::Test {
  protected:
    SharedAddressesTest() {
        for (SharedAddresses& router : routers_) {
            router.set_port_up(0, true, now_ms_);
        }
    }

    // Returns the orders of each router.
    std::array<std::vector<SharedAddressOrder>, 2> run(std::uint64_t ms) {
        std::array<std::vector<SharedAddressOrder>, 2> all;
        for (const std::uint64_t end_ms = now_ms_ + ms; now_ms_ < end_ms; ++now_ms_) {
            for (std::size_t i = 0; i < routers_.size(); ++i) {
                routers_[i].observe(0, {mac_of(i), frames_[i]});
                routers_[i].advance(now_ms_);
                for (SharedAddressOrder& order : routers_[i].take_orders()) {
                    if (connected_ && deaf_ != 1 - i) {
                        deliver(order, 1 - i);
                    }
                    all[i].push_back(std::move(order));
                }
            }
        }
        return all;
    }

    void deliver(const SharedAddressOrder& order, std::size_t to) {
        if (!order.advertisement.empty()) {
            ++frames_[to];
            EXPECT_EQ(routers_[to].receive(0, order.advertisement, now_ms_), Drop::none);
        }
        if (!order.poll.empty()) {
            ++frames_[to];
            EXPECT_TRUE(routers_[to].receive_poll(0, order.poll, now_ms_));
        }
    }

    static routing::Mac mac_of(std::size_t router) {
        return {{2, 0, 0, 0, 0, static_cast<std::uint8_t>(router)}};
    }

    std::string masters() {
        return std::string(state(0) == State::master ? "0" : "") +
               (state(1) == State::master ? "1" : "");
    }

    State state(std::size_t router) { return routers_[router].virtual_router(0)->state(); }

    std::uint64_t now_ms_ = 1'000;
    bool connected_ = true;
    std::optional<std::size_t> deaf_;
    std::array<std::uint64_t, 2> frames_{};
    std::array<SharedAddresses, 2> routers_ = {SharedAddresses(port("10.0.0.1/24", 200)),
                                               SharedAddresses(port("10.0.0.2/24", 100))};
};

TEST_F(SharedAddressesTest, the_router_with_the_higher_priority_serves_the_address) {
    run(2'000);
    EXPECT_EQ(state(0), State::master);
    EXPECT_EQ(state(1), State::backup);
    ASSERT_TRUE(routers_[0].served(0).has_value());
    EXPECT_EQ(routers_[0].served(0)->mac.to_text(), "00:00:5e:00:01:64");
    EXPECT_FALSE(routers_[1].served(0).has_value());
    EXPECT_EQ(routers_[0].server(0), IpAddress::from_text("10.0.0.1"));
    EXPECT_EQ(routers_[1].server(0), IpAddress::from_text("10.0.0.1"));
}

TEST(accept_served, puts_the_address_first_and_has_it_once) {
    const IpAddress own = *IpAddress::from_text("10.0.0.1");
    const ServedAddress served{*IpAddress::from_text("10.0.0.100"), virtual_router_mac(100)};
    for (const std::uint8_t count : {1, 2}) {  // 2: the port owns the address
        routing::PortRules rules;
        rules.ipv4 = {own, served.ip};
        rules.ipv4_count = count;
        accept_served(rules, served);
        EXPECT_EQ(rules.shared_mac, served.mac);
        ASSERT_EQ(rules.ipv4_count, 2);
        EXPECT_EQ(rules.ipv4[0], served.ip);
        EXPECT_EQ(rules.ipv4[1], own);
    }
}

TEST_F(SharedAddressesTest, the_other_router_takes_over_within_a_second) {
    run(2'000);
    connected_ = false;
    run(1'000);
    EXPECT_EQ(state(1), State::master);
}

TEST_F(SharedAddressesTest, a_router_that_leaves_is_followed_at_once_and_does_not_return) {
    run(2'000);
    routers_[0].leave();
    run(200);
    EXPECT_EQ(state(1), State::master);
    routers_[0].set_port_up(0, true, now_ms_);
    EXPECT_EQ(state(0), State::initialize);
}

TEST_F(SharedAddressesTest, a_change_is_told_once) {
    const auto orders = run(3'000);
    const auto changes = [&orders](std::size_t router) {
        return std::ranges::count_if(orders[router], &SharedAddressOrder::server_changed);
    };
    EXPECT_EQ(changes(0), 1);
    EXPECT_EQ(changes(1), 1);
    EXPECT_EQ(routers_[0].counters(0).times_served, 1U);
}

TEST_F(SharedAddressesTest, a_master_that_yields_is_followed_at_once_and_returns_when_it_is_able) {
    run(2'000);
    routers_[0].set_fitness(Fitness::yields, false, now_ms_);
    run(200);
    EXPECT_EQ(masters(), "1");
    EXPECT_TRUE(routers_[0].hears_able_master());
    routers_[0].set_fitness(Fitness::keeps, true, now_ms_);
    run(3'000);
    EXPECT_EQ(masters(), "1") << "it keeps what it has, but takes nothing";
    routers_[0].set_fitness(Fitness::able, true, now_ms_);
    run(1'200);
    EXPECT_EQ(masters(), "0");
}

TEST_F(SharedAddressesTest, the_address_stays_where_it_is_if_no_router_is_able) {
    run(2'000);
    routers_[0].set_fitness(Fitness::keeps, false, now_ms_);
    run(2'000);
    EXPECT_EQ(masters(), "0");
    for (SharedAddresses& router : routers_) {
        router.set_fitness(Fitness::yields, false, now_ms_);
    }
    run(3'000);
    EXPECT_EQ(masters(), "0");
    EXPECT_EQ(routers_[1].counters(0).times_served, 0U);
}

TEST_F(SharedAddressesTest, a_master_that_receives_nothing_gives_up_until_a_frame_comes) {
    for (SharedAddresses& router : routers_) {
        router.set_fitness(Fitness::able, true, now_ms_);
    }
    run(5'000);
    EXPECT_EQ(masters(), "0") << "the polls are enough";
    deaf_ = 0;
    run(1'400);
    EXPECT_EQ(masters(), "1");
    run(5'000);
    EXPECT_TRUE(routers_[0].is_deaf(0));
    deaf_.reset();
    run(1'500);
    EXPECT_EQ(masters(), "0");
}

TEST_F(SharedAddressesTest, a_master_without_polls_is_never_deaf) {
    routers_[0].set_fitness(Fitness::able, true, now_ms_);
    run(10'000);
    EXPECT_EQ(masters(), "0");
}

TEST_F(SharedAddressesTest, a_master_announces_its_address_when_polls_begin_again) {
    const auto announces = [this](bool polled) {
        routers_[1].set_fitness(Fitness::able, polled, now_ms_);
        return std::ranges::count(run(2'000)[0], true, &SharedAddressOrder::announce);
    };
    announces(true);
    EXPECT_EQ(announces(true), 0);
    EXPECT_EQ(announces(false), 0);
    EXPECT_EQ(announces(true), 1);
}

TEST_F(SharedAddressesTest, beside_a_foreign_group_the_address_has_the_mac_of_the_port) {
    run(2'000);
    const Advertisement foreign{.source = *IpAddress::from_text("10.0.1.3"),
                                .id = 100,
                                .priority = 250,
                                .interval_ms = 250,
                                .addresses = {*IpAddress::from_text("10.0.1.100")}};
    ASSERT_EQ(
        routers_[0].receive(0, make_advertisement({virtual_router_mac(100), 0}, foreign), now_ms_),
        Drop::none);
    EXPECT_TRUE(run(1)[0].at(0).announce);
    EXPECT_EQ(routers_[0].served(0)->mac, mac_of(0));
    routers_[0].advance(now_ms_ + SharedAddresses::kForeignMs);
    EXPECT_EQ(routers_[0].served(0)->mac, virtual_router_mac(100));
}

TEST_F(SharedAddressesTest, a_reload_can_move_the_address) {
    run(2'000);
    routers_[0].set_config(port("10.0.0.1/24", 50));
    run(2'000);
    EXPECT_EQ(state(0), State::backup);
    EXPECT_EQ(state(1), State::master);
}

TEST_F(SharedAddressesTest, other_virtual_routers_of_the_network_are_ignored) {
    run(2'000);
    const Advertisement strong{.source = *IpAddress::from_text("10.0.0.3"),
                               .id = 7,
                               .priority = 250,
                               .interval_ms = 250,
                               .addresses = {}};
    EXPECT_EQ(
        routers_[0].receive(0, make_advertisement({virtual_router_mac(7), 0}, strong), now_ms_),
        Drop::none);
    EXPECT_EQ(state(0), State::master);
    EXPECT_TRUE(routers_[0].take_warnings().empty());
}

TEST_F(SharedAddressesTest, what_is_wrong_with_an_advertisement_is_said) {
    const Advertisement other{.source = *IpAddress::from_text("10.0.0.3"),
                              .id = 100,
                              .priority = 250,
                              .interval_ms = 250,
                              .addresses = {*IpAddress::from_text("10.0.0.200")}};
    FrameBytes frame = make_advertisement({virtual_router_mac(100), 0}, other);
    EXPECT_EQ(routers_[0].receive(0, frame, now_ms_), Drop::none);
    EXPECT_EQ(routers_[0].take_warnings(),
              std::vector<std::string>{
                  "port edge0: 10.0.0.3 uses the virtual router id 100 for other addresses than "
                  "10.0.0.100, which is now served with the MAC address of a port; change "
                  "shared_address_id of one of the groups"});
    frame[40] ^= 1;
    EXPECT_EQ(routers_[0].receive(0, frame, now_ms_), Drop::bad_neighbour);
    EXPECT_EQ(routers_[0].take_warnings(),
              std::vector<std::string>{
                  "port edge0: a VRRP advertisement was ignored: its checksum is wrong"});
    EXPECT_EQ(routers_[0].counters(0).advertisements_refused, 1U);
    EXPECT_EQ(routers_[0].receive(0, frame, now_ms_ + 1'000), Drop::bad_neighbour);
    EXPECT_TRUE(routers_[0].take_warnings().empty()) << "it is said once";
}

TEST_F(SharedAddressesTest, version_2_of_another_group_is_no_fault) {
    FrameBytes frame = make_advertisement({virtual_router_mac(7), 0},
                                          {.source = *IpAddress::from_text("10.0.0.3"),
                                           .id = 7,
                                           .priority = 100,
                                           .interval_ms = 1'000,
                                           .addresses = {}});
    frame[34] = 0x21;
    EXPECT_EQ(routers_[0].receive(0, frame, now_ms_), Drop::none);
    EXPECT_TRUE(routers_[0].take_warnings().empty());
}

TEST_F(SharedAddressesTest, over_ipv6_routers_know_each_other_by_link_local_addresses) {
    for (std::size_t i = 0; i < routers_.size(); ++i) {
        std::vector<PortConfig> ports = port(i == 0 ? "fd00::1/64" : "fd00::2/64", 100);
        ports[0].shared_address6 = IpAddress::from_text("fd00::64");
        routers_[i] = SharedAddresses(ports, routing::Family::ipv6);
        routers_[i].set_port_up(0, true, now_ms_);
        routers_[i].set_fitness(Fitness::able, true, now_ms_);
    }
    connected_ = false;
    run(2'000);
    connected_ = true;
    run(2'000);
    ASSERT_EQ(masters(), "1") << "the higher address wins a tie";
    EXPECT_EQ(routers_[0].server(0), IpAddress::from_text("fe80::ff:fe00:1"));
    EXPECT_EQ(routers_[1].served(0)->mac.to_text(), "00:00:5e:00:02:64");
    deaf_ = 1;
    run(2'000);
    EXPECT_EQ(masters(), "0") << "the polls have stopped";
}

TEST(shared_addresses, the_owner_of_the_address_serves_it_at_once) {
    std::vector<PortConfig> owner = port("10.0.0.100/24", 100);
    SharedAddresses router(owner);
    router.set_port_up(0, true, 1'000);
    EXPECT_EQ(router.virtual_router(0)->state(), State::master);
    EXPECT_EQ(router.virtual_router(0)->options().priority, kOwnerPriority);
}

}  // namespace
}  // namespace posthaste::controlplane
