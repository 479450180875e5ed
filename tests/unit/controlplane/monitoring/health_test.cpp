// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/health.h"

#include <gtest/gtest.h>

#include "controlplane/router_catalog.h"

namespace posthaste::controlplane {

namespace {

// The status of a healthy router after one value was changed.
Json status_with(const char* pointer, const Json& value) {
    Json all = Json::parse(R"({
        "router": {"memory_low": false, "draining": false, "reload_failed": false},
        "workers": [{"worker": 0, "stalled": false}], "store": {"failing": false},
        "ports": [{"name": "edge0", "up": true, "agents": 2}],
        "routers": [{"router": "east", "path_down": false}],
        "cluster": {"members": {"failed": 0}, "alone": false},
        "tables": [{"table": "routes", "used": 0, "capacity": 100}],
        "rates": {"ports": [], "drops": [{"port": "edge0", "reason": "unknown_agent"}]}})");
    all.at(Json::json_pointer(pointer)) = value;
    return check_answer(judge_health(catalog().health_checks(), all), all)["status"];
}

TEST(health, what_loses_messages_or_refuses_agents_is_critical) {
    EXPECT_EQ(status_with("/workers/0/stalled", true), "critical");
    EXPECT_EQ(status_with("/router/memory_low", true), "critical");
    EXPECT_EQ(status_with("/store/failing", true), "critical");
    EXPECT_EQ(status_with("/ports/0/up", false), "critical");
    EXPECT_EQ(status_with("/tables/0/used", 100), "critical");
}

TEST(health, what_needs_attention_soon_is_a_warning) {
    EXPECT_EQ(status_with("/tables/0/used", 79), "ok");
    EXPECT_EQ(status_with("/tables/0/used", 80), "warning");
    EXPECT_EQ(status_with("/router/draining", true), "warning");
    EXPECT_EQ(status_with("/router/reload_failed", true), "warning");
    EXPECT_EQ(status_with("/routers/0/path_down", true), "warning");
    EXPECT_EQ(status_with("/cluster/members/failed", 1), "warning");
    EXPECT_EQ(status_with("/cluster/alone", true), "warning");
    EXPECT_EQ(status_with("/rates/drops/0/reason", "tx_full"), "warning");
}

}  // namespace

}  // namespace posthaste::controlplane
