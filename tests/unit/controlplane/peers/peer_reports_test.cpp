// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/peer_reports.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(peer_reports, many_routers_are_asked_over_several_turns_and_once_each) {
    PeerReports reports;
    std::vector<std::string> routers;
    for (std::size_t i = 0; i <= PeerReports::kQuestionsPerTurn; ++i) {
        routers.push_back("r" + std::to_string(i));
    }
    reports.ask(routers, true);
    reports.ask(routers, false);
    EXPECT_EQ(reports.take_questions(1).size(), PeerReports::kQuestionsPerTurn);
    const auto rest = reports.take_questions(2);
    ASSERT_EQ(rest.size(), 1U);
    EXPECT_TRUE(rest[0].second.wants_findings);
    EXPECT_EQ(rest[0].second.asked_ms, 2U);
}

TEST(peer_reports, a_report_counts_until_it_is_old_or_its_router_is_gone) {
    PeerReports reports;
    EXPECT_FALSE(reports.take("east", {.asked_ms = 10}, 20)) << "it was not asked";
    reports.ask({"east"}, false);
    EXPECT_FALSE(reports.take("east", {.asked_ms = 30}, 20)) << "an earlier process asked";
    EXPECT_TRUE(reports.take("east", {.asked_ms = 10, .tenants = {1, 2}}, 20));
    EXPECT_FALSE(reports.take("east", {.asked_ms = 9}, 20));
    EXPECT_EQ(reports.tenants(10 + PeerReports::kReportAgeMs).at(0).second, (TenantDigest{1, 2}));
    EXPECT_TRUE(reports.tenants(11 + PeerReports::kReportAgeMs).empty());
    reports.ask({}, false);
    EXPECT_TRUE(reports.tenants(20).empty());
}

TEST(peer_reports, findings_count_only_for_a_check_that_began_before_their_question) {
    PeerReports reports;
    reports.ask({"east"}, true);
    reports.take("east", {.asked_ms = 15}, 20);
    EXPECT_FALSE(reports.findings_of("east", 0).has_value());
    reports.take("east", {.asked_ms = 10, .findings = RouterFindings{}}, 20);
    EXPECT_TRUE(reports.findings_of("east", 10).has_value());
    EXPECT_FALSE(reports.findings_of("east", 11).has_value());
}

}  // namespace posthaste::controlplane
