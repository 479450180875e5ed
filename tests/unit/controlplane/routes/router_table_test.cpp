// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/router_table.h"

#include <gtest/gtest.h>

#include "tests/support/route_box.h"

namespace posthaste::controlplane {
namespace {

using routing::AgentState;
using support::numbered_id;

TEST(router_table, a_reload_leaves_agents_drained_that_an_operator_has_drained) {
    Config config = support::route_box_config();
    AgentConfig& agent = config.static_agents.emplace_back();
    agent.agent = numbered_id(1);
    agent.port = "edge";
    agent.address = support::address("10.0.0.7");
    agent.udp_port = 5'000;
    agent.mac = routing::Mac{{2, 0, 0, 0, 0, 7}};
    routing::Rib rib({.routes_max = 10});
    Neighbours neighbours{{}, support::links_of(config)};
    routing::RouterMask mask;
    routing::RouterMask avoid;
    RouterTable table(rib, neighbours, mask, avoid);
    ASSERT_TRUE(table.apply(config, 0));
    ASSERT_TRUE(rib.set_state(numbered_id(1), AgentState::draining));
    config.static_agents[0].name = "other";
    ASSERT_TRUE(table.apply(config, 1));
    EXPECT_EQ(rib.find_agent(numbered_id(1))->registration.name, "other");
    EXPECT_EQ(rib.find_agent(numbered_id(1))->registration.state, AgentState::draining);
    ASSERT_TRUE(rib.set_state(numbered_id(1), AgentState::running));
    ASSERT_TRUE(table.apply(config, 2));
    EXPECT_EQ(rib.find_agent(numbered_id(1))->registration.state, AgentState::running);
}

}  // namespace
}  // namespace posthaste::controlplane
