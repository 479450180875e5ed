// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/change_event.h"

#include <gtest/gtest.h>

namespace {

using namespace posthaste;
using namespace posthaste::controlplane;
using routing::FibEntry;
using routing::RouteKind;

Config two_ports() {
    Config config;
    config.ports.resize(2);
    config.ports[0].name = "edge0";
    config.ports[1].name = "edge1";
    return config;
}

FibEntry local(std::uint16_t port) {
    FibEntry entry;
    entry.agent = *routing::AgentId::from_text("6f1d2c3b-0a4e-4d55-9e0f-111111111111");
    entry.endpoint.ip = *routing::IpAddress::from_text("10.0.0.5");
    entry.endpoint.udp_port = 4'747;
    entry.endpoint.port = port;
    return entry;
}

TEST(change_event, an_agent_comes_changes_moves_and_goes) {
    const Config config = two_ports();
    const FibEntry first = local(0);
    const auto came = event_of(nullptr, &first, config, 7);
    ASSERT_TRUE(came);
    EXPECT_EQ(came->kind, NotedKind::agent_attached);
    EXPECT_EQ(came->at_ms, 7U);
    EXPECT_EQ(came->name, "edge0");
    EXPECT_EQ(came->detail, "10.0.0.5:4747");
    FibEntry drained = first;
    drained.state = routing::AgentState::draining;
    EXPECT_EQ(event_of(&first, &drained, config, 7)->kind, NotedKind::agent_changed);
    const FibEntry other = local(1);
    EXPECT_EQ(event_of(&first, &other, config, 7)->kind, NotedKind::agent_moved);
    const auto went = event_of(&first, nullptr, config, 7);
    ASSERT_TRUE(went);
    EXPECT_EQ(went->kind, NotedKind::agent_gone);
    EXPECT_EQ(went->name, "edge0");
    EXPECT_EQ(went->agent, first.agent);
}

TEST(change_event, an_agent_elsewhere_has_no_port_of_ours) {
    const FibEntry before = local(0);
    FibEntry away = before;
    away.kind = RouteKind::remote;
    away.endpoint.port = 0xffff;
    away.router = 3;
    const auto moved = event_of(&before, &away, two_ports(), 7);
    ASSERT_TRUE(moved);
    EXPECT_EQ(moved->kind, NotedKind::agent_moved);
    EXPECT_TRUE(moved->name.empty());
}

TEST(change_event, a_capability_is_none) {
    FibEntry capability = local(0);
    capability.kind = RouteKind::capability;
    EXPECT_FALSE(event_of(nullptr, &capability, two_ports(), 7));
}

}  // namespace
