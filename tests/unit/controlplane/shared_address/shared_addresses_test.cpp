// SPDX-License-Identifier: BSD-3-Clause
// Two routers that share an address: each gets the frames of the other.
#include "controlplane/shared_address/shared_addresses.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstddef>

namespace posthaste::controlplane {
namespace {

using routing::Drop;
using routing::IpAddress;
using State = VirtualRouterState;

constexpr std::uint32_t kAdoptMs = 5'000;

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
                routers_[i].advance(now_ms_);
                for (SharedAddressOrder& order : routers_[i].take_orders()) {
                    if (!order.advertisement.empty() && connected_) {
                        EXPECT_EQ(routers_[1 - i].receive(0, order.advertisement, now_ms_),
                                  Drop::none);
                    }
                    all[i].push_back(std::move(order));
                }
            }
        }
        return all;
    }

    State state(std::size_t router) { return routers_[router].virtual_router(0)->state(); }

    std::uint64_t now_ms_ = 1'000;
    bool connected_ = true;
    std::array<SharedAddresses, 2> routers_ = {SharedAddresses(port("10.0.0.1/24", 200), kAdoptMs),
                                               SharedAddresses(port("10.0.0.2/24", 100), kAdoptMs)};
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

TEST_F(SharedAddressesTest, a_new_master_adopts_agents_for_a_while) {
    run(2'000);
    EXPECT_TRUE(routers_[0].adopts_agents(0));
    EXPECT_FALSE(routers_[1].adopts_agents(0));
    const auto orders = run(kAdoptMs);
    EXPECT_FALSE(routers_[0].adopts_agents(0));
    EXPECT_EQ(std::ranges::count_if(orders[0], &SharedAddressOrder::state_changed), 1);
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
                  "10.0.0.100; change shared_address or shared_address_id of one of the routers"});
    frame[40] ^= 1;
    EXPECT_EQ(routers_[0].receive(0, frame, now_ms_), Drop::bad_neighbour);
    EXPECT_EQ(routers_[0].take_warnings(),
              std::vector<std::string>{
                  "port edge0: a VRRP advertisement was ignored: its checksum is wrong"});
    EXPECT_EQ(routers_[0].counters(0).advertisements_refused, 1U);
}

TEST(shared_addresses, the_owner_of_the_address_serves_it_at_once) {
    std::vector<PortConfig> owner = port("10.0.0.100/24", 100);
    SharedAddresses router(owner, kAdoptMs);
    router.set_port_up(0, true, 1'000);
    EXPECT_EQ(router.virtual_router(0)->state(), State::master);
    EXPECT_EQ(router.virtual_router(0)->options().priority, kOwnerPriority);
}

}  // namespace
}  // namespace posthaste::controlplane
