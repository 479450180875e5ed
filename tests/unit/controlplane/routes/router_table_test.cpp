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

TEST(router_table, a_reload_touches_only_the_sections_that_differ) {
    Config running = support::route_box_config();
    RouterConfig& far = running.routers.emplace_back();
    far.name = "far";
    far.address = support::address("10.2.0.1");
    for (std::uint32_t number = 1; number <= 3; ++number) {
        RouteConfig& route = running.routes.emplace_back();
        route.agent = numbered_id(number);
        route.router = "far";
    }
    routing::Rib rib({.routes_max = 10});
    Neighbours neighbours{{}, support::links_of(running)};
    routing::RouterMask mask;
    routing::RouterMask avoid;
    RouterTable table(rib, neighbours, mask, avoid);
    ASSERT_TRUE(table.apply(running, 0));
    const std::uint64_t version = rib.version();
    ASSERT_TRUE(table.apply(running, static_changes(running, running), 1));
    EXPECT_EQ(rib.version(), version);

    Config next = running;
    next.routes[0].agent = numbered_id(4);
    ASSERT_TRUE(table.apply(next, static_changes(running, next), 2));
    EXPECT_EQ(rib.version(), version + 2);
    EXPECT_EQ(rib.find_route(numbered_id(1)), nullptr);
    EXPECT_NE(rib.find_route(numbered_id(4)), nullptr);

    const Config empty = support::route_box_config();
    ASSERT_TRUE(table.apply(empty, static_changes(next, empty), 3));
    EXPECT_EQ(rib.route_count(), 0U);
    EXPECT_FALSE(table.find_router("far").has_value());
}

}  // namespace
}  // namespace posthaste::controlplane
