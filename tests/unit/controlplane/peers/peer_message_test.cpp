// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/peer_message.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {

namespace {

template <typename Kind>
Kind after_its_way(const Kind& message) {
    const std::string text = encode_peer_message(message);
    EXPECT_LE(text.size(), kPeerMessageBytesMax);
    return std::get<Kind>(decode_peer_message(text).value());
}

TEST(peer_message, a_report_arrives_unchanged) {
    const PeerReport sent{.asked_ms = 7,
                          .tenants = {~std::uint64_t{0}, 2, 5},
                          .served = {3, 4},
                          .findings = RouterFindings{{"port_down", "port a is down", true, true}}};
    const PeerReport got = after_its_way(sent);
    EXPECT_EQ(got.asked_ms, 7U);
    EXPECT_EQ(got.tenants, sent.tenants);
    EXPECT_EQ(got.served, sent.served);
    EXPECT_EQ(got.findings, sent.findings);
    EXPECT_FALSE(after_its_way(PeerReport{}).findings.has_value());
    EXPECT_TRUE(after_its_way(ReportQuestion{1, true}).wants_findings);
}

TEST(peer_message, the_finding_that_fails_the_check_arrives_however_many_there_are) {
    for (const char letter : {'x', '\x01', '\xff'}) {
        PeerReport report{.served = std::vector<std::uint64_t>(32, 0xff'ffff'ffff),
                          .findings = RouterFindings(50, {"overloaded", std::string(500, 'x')})};
        report.findings->push_back({"port_down", std::string(500, letter), true, true});
        EXPECT_EQ(after_its_way(report).findings.value().at(0).code, "port_down");
    }
}

TEST(peer_message, a_critical_finding_fails_the_check_whatever_its_sender_says) {
    const PeerReport got = after_its_way(PeerReport{
        .findings = RouterFindings{{"tx_stalled", "", true, false}, {"overloaded", ""}}});
    EXPECT_TRUE(got.findings.value().at(0).fails_cluster_check);
    EXPECT_FALSE(got.findings.value().at(1).fails_cluster_check);
}

TEST(peer_message, every_name_fits) {
    const std::string longest(255, 'n');
    EXPECT_EQ(after_its_way(NameAnswer{support::numbered_id(1), longest}).name, longest);
    EXPECT_FALSE(
        after_its_way(NameAnswer{support::numbered_id(1), std::string(255, '\x01')}).name.empty());
}

TEST(peer_message, malformed_and_unknown_ones_are_ignored_but_not_those_with_more_keys) {
    for (const char* const text :
         {"",
          "P",
          "P[]",
          R"({"kind":"ask","asked_ms":1,"settings":1})",
          R"(P{"kind":"later"})",
          R"(P{"kind":"ask","asked_ms":-1,"settings":1})",
          R"(P{"kind":"ask","asked_ms":1})",
          R"(P{"kind":"name","agent":5})",
          R"(P{"kind":"report","asked_ms":1,"tenants":1,"secrets":1,"served":[]})"}) {
        EXPECT_FALSE(decode_peer_message(text).has_value()) << text;
    }
    const std::string report =
        R"(P{"kind":"report","asked_ms":1,"tenants":1,"secrets":1,"access":1,"settings":1,)";
    EXPECT_TRUE(decode_peer_message(report + R"("served":[]})").has_value());
    EXPECT_FALSE(decode_peer_message(report + R"("served":["a"]})").has_value());
    EXPECT_FALSE(decode_peer_message(report + R"("served":[],"findings":[1]})").has_value());
    EXPECT_TRUE(
        decode_peer_message(R"(P{"kind":"ask","asked_ms":1,"settings":1,"later":{}})").has_value());
}

// Routers of 1.5.0 read these keys.
TEST(peer_message, a_report_has_advice_under_its_own_key) {
    const PeerReport report{
        .asked_ms = 1,
        .tenants = {2, 3, 5},
        .findings = RouterFindings{{.code = "open_port", .text = "a", .is_advice = true},
                                   {.code = "port_down", .text = "b"}},
        .settings = 6};
    EXPECT_EQ(nlohmann::json::parse(encode_peer_message(report).substr(1)),
              nlohmann::json::parse(R"({
        "kind": "report", "asked_ms": 1, "tenants": 2, "secrets": 3, "access": 5, "settings": 6,
        "served": [], "advice": [{"code": "open_port", "text": "a"}],
        "findings": [{"code": "port_down", "critical": false, "fails": false, "text": "b"}]})"));
}

}  // namespace

}  // namespace posthaste::controlplane
