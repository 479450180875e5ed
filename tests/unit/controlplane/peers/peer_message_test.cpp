// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/peer_message.h"

#include <gtest/gtest.h>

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

TEST(peer_message, every_name_fits) {
    const std::string longest(255, 'n');
    EXPECT_EQ(after_its_way(NameAnswer{support::numbered_id(1), longest}).name, longest);
    EXPECT_FALSE(
        after_its_way(NameAnswer{support::numbered_id(1), std::string(255, '\x01')}).name.empty());
}

TEST(peer_message, malformed_and_unknown_ones_are_ignored_but_not_those_with_more_keys) {
    for (
        const char* const text :
        {"",
         "P",
         "P[]",
         R"({"kind":"ask","asked_ms":1})",
         R"(P{"kind":"later"})",
         R"(P{"kind":"ask","asked_ms":-1})",
         R"(P{"kind":"name","agent":5})",
         R"(P{"kind":"report","asked_ms":1,"tenants":1,"secrets":1,"served":["a"]})",
         R"(P{"kind":"report","asked_ms":1,"tenants":1,"secrets":1,"served":[],"findings":[1]})"}) {
        EXPECT_FALSE(decode_peer_message(text).has_value()) << text;
    }
    EXPECT_TRUE(decode_peer_message(R"(P{"kind":"ask","asked_ms":1,"later":{}})").has_value());
}

}  // namespace

}  // namespace posthaste::controlplane
