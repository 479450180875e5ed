// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/health.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "controlplane/router_catalog.h"

namespace posthaste::controlplane {

namespace {

// The snapshot of a healthy router after one value was changed.
Json snapshot_with(const char* pointer, const Json& value) {
    Json all = Json::parse(R"({
        "router": {"memory_low": false, "draining": false, "reload_failed": false,
                   "config_invalid": false},
        "workers": [{"worker": 0, "stalled": false}], "store": {"failing": false},
        "ports": [{"name": "edge0", "up": true, "agents": 2},
                  {"name": "edge1", "up": true, "agents": 0}],
        "routers": [{"router": "east", "address": "10.0.0.2", "port": "fabric", "udp_port": 4747,
                     "port_up": true, "out": false, "withdrawn": false, "reached": true,
                     "detour": null, "path_down": false, "answer_due": false}],
        "cluster": {"members": {"failed": 0, "left": 0}, "alone": false, "leaving": false,
                    "refused_routers": [], "without_session": []},
        "peers": {"other_tenants": [], "other_secrets": [], "rival_masters": []},
        "tables": [{"table": "routes", "used": 0, "capacity": 100}],
        "rates": {"ports": [{"port": "edge0", "missed_per_second": 0, "received_per_second": 0,
                             "transmitted_per_second": 0, "dropped_per_second": 0}],
                  "drops": [{"port": "edge0", "reason": "unknown_agent"}]}})");
    all[Json::json_pointer(pointer)] = value;
    return all;
}

// "STATUS CODE" of its only finding, with " unready" if /readyz fails.
std::string verdict_with(const char* pointer, const Json& value) {
    const Json all = snapshot_with(pointer, value);
    const Json answer = check_answer(judge_health(catalog().health_checks(), all), all);
    auto verdict = answer["status"].get<std::string>();
    for (const Json& finding : answer["findings"]) {
        const auto code = finding["code"].get<std::string>();
        EXPECT_EQ(std::ranges::count(catalog().finding_kinds(), code, &FindingKind::code), 1);
        verdict += ' ' + code;
    }
    return answer["ready"] == true ? verdict : verdict + " unready";
}

TEST(health, what_loses_messages_or_refuses_agents_is_critical) {
    EXPECT_EQ(verdict_with("/workers/0/stalled", true), "critical worker_hangs unready");
    EXPECT_EQ(verdict_with("/router/memory_low", true), "critical memory_low");
    EXPECT_EQ(verdict_with("/store/failing", true), "critical store_fails");
    EXPECT_EQ(verdict_with("/ports/0/up", false), "critical port_down");
    EXPECT_EQ(verdict_with("/ports", Json::parse(R"([{"name": "a", "up": false, "agents": 0}])")),
              "critical port_down no_port_up unready");
    EXPECT_EQ(verdict_with("/tables/0/used", 100), "critical table_full");
    EXPECT_EQ(verdict_with("/routers/0/reached", false), "critical router_unreachable");
    EXPECT_EQ(verdict_with("/cluster/refused_routers/0", {{"router", "east"}, {"why", "none"}}),
              "critical no_fabric_route");
}

TEST(health, what_needs_attention_soon_is_a_warning) {
    EXPECT_EQ(verdict_with("/tables/0/used", 79), "ok");
    EXPECT_EQ(verdict_with("/tables/0/used", 80), "warning table_fills");
    EXPECT_EQ(verdict_with("/router/draining", true), "warning shutting_down unready");
    EXPECT_EQ(verdict_with("/router/reload_failed", true), "warning reload_refused");
    EXPECT_EQ(verdict_with("/router/config_invalid", true), "warning config_invalid");
    EXPECT_EQ(verdict_with("/routers/0/path_down", true), "warning path_down");
    EXPECT_EQ(verdict_with("/routers/0/detour", "north"), "warning path_down");
    EXPECT_EQ(verdict_with("/routers/0/answer_due", true), "warning path_untested");
    EXPECT_EQ(verdict_with("/cluster/members/failed", 1), "warning member_failed");
    EXPECT_EQ(verdict_with("/cluster/alone", true), "warning router_alone");
    EXPECT_EQ(verdict_with("/cluster/refuses_claims", true), "warning claims_refused");
    EXPECT_EQ(verdict_with("/cluster/without_offers", {{"agents", 3}, {"key", "names_max"}}),
              "warning capabilities_left_out");
    EXPECT_EQ(verdict_with("/cluster/without_routes", 3), "warning routes_left_out");
    EXPECT_EQ(verdict_with("/cluster/left_out_routers", 1), "warning routes_left_out");
    EXPECT_EQ(verdict_with("/cluster/behind/0", "north"), "warning routes_behind");
    EXPECT_EQ(verdict_with("/cluster/uninstalled", 9), "warning routes_behind");
    EXPECT_EQ(verdict_with("/rates/drops/0/reason", "tx_full"), "warning overloaded");
    EXPECT_EQ(verdict_with("/rates/drops/0/reason", "fan_out"), "warning listeners_left_out");
    EXPECT_EQ(verdict_with("/rates/ports/0/missed_per_second", 1), "warning frames_missed");
}

TEST(health, every_critical_kind_fails_cluster_check_and_a_warning_only_if_it_says_so) {
    const auto fails = [](Severity severity, Fails declared) {
        return FindingKind{"code", severity, declared}.fails_cluster_check();
    };
    EXPECT_TRUE(fails(Severity::critical, Fails::check_only));
    EXPECT_FALSE(fails(Severity::warning, Fails::check_only));
    EXPECT_TRUE(fails(Severity::warning, Fails::cluster_check));
    EXPECT_TRUE(fails(Severity::warning, Fails::readiness));
}

TEST(health, a_router_that_has_left_needs_no_path) {
    EXPECT_EQ(verdict_with("/routers/0", {{"router", "east"}, {"out", true}, {"reached", false}}),
              "ok");
}

TEST(health, the_worst_finding_comes_first_and_each_code_is_counted) {
    const FindingKind kinds[] = {{"mild"}, {"bad", Severity::critical}, {"absent"}};
    HealthFindings found;
    found.add(kinds[0], "first");
    found.add(kinds[1], "second");
    found.add(kinds[0], "third");
    EXPECT_EQ(found.all()[0].text + found.all()[1].text + found.all()[2].text, "secondfirstthird");
    EXPECT_EQ(findings_by_code(kinds, found), Json::parse(R"([
        {"code": "mild", "count": {"warning": 2}}, {"code": "bad", "count": {"critical": 1}},
        {"code": "absent", "count": {"warning": 0}}])"));
}

}  // namespace

}  // namespace posthaste::controlplane
