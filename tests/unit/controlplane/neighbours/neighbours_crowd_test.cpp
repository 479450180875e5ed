// SPDX-License-Identifier: BSD-3-Clause
// A neighbour table with more hosts than one call deals with.
#include <gtest/gtest.h>

#include "controlplane/neighbours/neighbours.h"

namespace posthaste::controlplane {
namespace {

class neighbours_crowd : public testing::Test {
  protected:
    static constexpr unsigned kHosts = 2'000;
    static constexpr routing::Mac kHostMac{{2, 0, 0, 0, 0, 2}};

    neighbours_crowd() {
        table_.set_port_up(0, true, 1);
        for (unsigned host = 0; host < kHosts; ++host) {
            table_.learn(0, address(host), kHostMac, 1);
        }
    }

    static routing::IpAddress address(unsigned host) {
        return *routing::IpAddress::from_text("10.0." + std::to_string(1 + host / 200) + "." +
                                              std::to_string(1 + host % 200));
    }

    static NeighbourPort link() {
        NeighbourPort port;
        port.mac = {{2, 0, 0, 0, 0, 1}};
        port.addresses = {*routing::Prefix::from_text("10.0.0.1/16")};
        return port;
    }

    // No call may remove more than its share.
    void advance_fully(std::uint64_t now_ms) {
        for (bool more = true; more;) {
            const std::size_t before = table_.count();
            more = table_.advance(now_ms);
            ASSERT_LE(before - table_.count(), Neighbours::kEntriesPerCall);
        }
    }

    Neighbours table_{{.neighbours_max = kHosts}, {link()}};
};

TEST_F(neighbours_crowd, expires_in_slices) {
    ASSERT_EQ(table_.count(), kHosts);
    advance_fully(1 + NeighboursConfig{}.stale_ms);
    EXPECT_EQ(table_.count(), 0U);
}

TEST_F(neighbours_crowd, is_forgotten_in_slices_when_the_link_goes) {
    table_.set_port_up(0, false, 2);
    EXPECT_EQ(table_.count(), kHosts - Neighbours::kEntriesPerCall);
    EXPECT_LE(table_.next_deadline_ms().value_or(3), 2U);
    advance_fully(2);
    EXPECT_EQ(table_.count(), 0U);
}

TEST_F(neighbours_crowd, loses_no_news_if_the_link_returns_before_all_are_forgotten) {
    const auto hop = table_.acquire(0, address(kHosts - 2), 0, 1);
    ASSERT_TRUE(hop.has_value());
    ASSERT_TRUE(table_.adjacencies()[*hop].resolved);
    table_.set_port_up(0, false, 2);
    table_.set_port_up(0, true, 3);
    table_.learn(0, address(kHosts - 1), kHostMac, 4);
    advance_fully(4);
    const std::vector<NeighbourRow> rows = table_.rows();
    ASSERT_EQ(rows.size(), 2U);
    EXPECT_EQ(rows[0].state, NeighbourState::incomplete);
    EXPECT_FALSE(table_.adjacencies()[*hop].resolved) << "its MAC address is from before";
    EXPECT_EQ(rows[1].state, NeighbourState::reachable);
}

TEST_F(neighbours_crowd, gives_way_to_next_hops_and_does_not_count_as_such) {
    EXPECT_EQ(table_.next_hops(), 0U);
    ASSERT_TRUE(table_.acquire(0, address(0), 0, 2).has_value());
    ASSERT_TRUE(table_.acquire(0, address(kHosts), 0, 2).has_value());
    EXPECT_EQ(table_.next_hops(), 2U);
    EXPECT_EQ(table_.count(), kHosts);
    EXPECT_EQ(table_.rows({}, 2).back().ip, address(2)) << "the first that was only learnt went";
}

TEST_F(neighbours_crowd, may_all_ask_for_the_router_at_once) {
    const routing::IpAddress own = link().addresses[0].address;
    for (unsigned host = 0; host <= kHosts; ++host) {
        const FrameBytes request = make_request({kHostMac, 0}, address(host), own, nullptr);
        ASSERT_EQ(table_.receive(0, request, 2), routing::Drop::none);
    }
    EXPECT_EQ(table_.counters().replies, kHosts);
    EXPECT_EQ(table_.counters().replies_suppressed, 1U);
}

}  // namespace
}  // namespace posthaste::controlplane
