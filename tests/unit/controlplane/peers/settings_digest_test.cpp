// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/settings_digest.h"

#include <gtest/gtest.h>

#include "controlplane/peers/peer_reports.h"

namespace posthaste::controlplane {

namespace {

Config secured_router() {
    Config config;
    config.ports.resize(3);
    config.ports[0].name = "agents";
    config.ports[1].name = "guests";
    config.ports[2].name = "routers";
    config.ports[2].role = dataplane::Role::fabric;
    config.tenants.resize(2);
    config.tenants[0].name = "shop";
    config.tenants[1].name = "billing";
    config.content_policies.resize(1);
    config.content_policies[0].name = "secrets";
    return config;
}

// The subjects of the advice that `own` has about `other`.
std::string differences(const Config& own, const Config& other) {
    const std::string router = "east";
    const SettingsDigest theirs = settings_of(other, {});
    std::string subjects;
    for (const Advice& advice :
         advice_on_differences(settings_of(own, {}), std::vector{PeerSettings{router, theirs}})) {
        EXPECT_NE(advice.text.find("router east"), std::string::npos) << advice.text;
        EXPECT_NE(advice.text.find(advice.subject), std::string::npos) << advice.text;
        subjects += (subjects.empty() ? "" : " ") + advice.subject;
    }
    return subjects;
}

// A value that is valid, and not the default.
std::string other_value(const KeyRow& key) {
    if (key.type == KeyType::boolean) {
        return key.initial() == "yes" ? "no" : "yes";
    }
    if (key.type == KeyType::number) {
        return "7";
    }
    if (key.type == KeyType::word) {
        const std::string first(key.words.substr(0, key.words.find(',')));
        return first != key.initial() ? first
                                      : std::string(key.words.substr(key.words.rfind(' ') + 1));
    }
    return key.name == "ports" ? "agents" : std::string(key.example);
}

}  // namespace

TEST(settings_digest, each_compared_key_is_named_when_it_differs) {
    for (const KeyRow& key : config_keys()) {
        if (!is_compared(key)) {
            continue;
        }
        Config other = secured_router();
        const std::vector<Target> sections =
            key.section == SectionKind::port ? std::vector<Target>{&other.ports[0], &other.ports[1]}
            : key.section == SectionKind::tenant ? std::vector<Target>{&other.tenants[0]}
                                                 : std::vector<Target>{&other.content_policies[0]};
        for (const Target& section : sections) {
            ASSERT_EQ(key.read(key, other_value(key), section), "") << key.name;
        }
        EXPECT_EQ(differences(secured_router(), other), key.name);
    }
}

// A new reloadable key of a port must be marked in the table, or be added here.
TEST(settings_digest, only_keys_that_enforce_nothing_are_left_out) {
    std::string left_out;
    for (const KeyRow& key : config_keys()) {
        const bool may_enforce = key.section == SectionKind::tenant ||
                                 key.section == SectionKind::policy ||
                                 (key.section == SectionKind::port && key.reloadable);
        left_out += may_enforce && !is_compared(key) ? std::string(key.name) + ' ' : "";
        EXPECT_TRUE(may_enforce || !is_compared(key)) << "settings_of() ignores " << key.name;
        if (key.section == SectionKind::port && is_compared(key) && key.type != KeyType::number) {
            EXPECT_EQ(key.weakest_first.size(), key.type == KeyType::word ? key.words.size() : 7)
                << key.name;
        }
    }
    EXPECT_EQ(left_out,
              "addresses gateway gateway6 routes verify_checksum error_rate reset_on_stall "
              "shared_address_priority shared_address_interval_ms shared_address_preempt "
              "shared_address_pseudo_header path_timeout_ms mirror_port secret_file ");
}

TEST(settings_digest, a_port_key_counts_with_its_weakest_value) {
    Config one_open = secured_router();
    one_open.ports[0].identity = IdentityMode::token;
    one_open.ports[0].source_check = dataplane::SourceCheck::tag;
    one_open.ports[0].agent_messages_per_second = 10;
    one_open.ports[2].source_check = dataplane::SourceCheck::off;
    EXPECT_EQ(differences(secured_router(), one_open), "");
    one_open.ports[1].source_check = dataplane::SourceCheck::port;
    EXPECT_EQ(differences(secured_router(), one_open), "source_check");
    one_open.ports.erase(one_open.ports.begin(), one_open.ports.begin() + 2);
    EXPECT_EQ(differences(secured_router(), one_open), "") << "it has no edge port";
}

TEST(settings_digest, order_spelling_and_local_names_do_not_count) {
    Config own = secured_router();
    own.tenants[0].ids = {"B111*", "c*"};
    own.tenants[0].accept_from = {"billing"};
    own.tenants[0].ports = own.content_policies[0].ports = {"agents"};
    Config other = secured_router();
    other.ports[0].name = "edge0";
    other.tenants[0].ids = {"c*", "b111*"};
    other.tenants[0].accept_from = {"shop", "billing"};
    other.tenants[0].secret_file = "/elsewhere";
    other.tenants[0].ports = other.content_policies[0].ports = {"edge0"};
    std::swap(other.tenants[0], other.tenants[1]);
    EXPECT_EQ(differences(own, other), "");
    other.tenants.emplace_back().name = "support";
    other.content_policies[0].name = "renamed";
    other.content_policies[0].ports = own.content_policies[0].ports = {};
    EXPECT_EQ(differences(own, other), "tenant policy");
}

TEST(settings_digest, the_order_of_policies_counts_where_it_breaks_a_tie) {
    Config own = secured_router();
    own.content_policies.emplace_back().name = "viruses";
    own.content_policies[1].action = routing::PolicyAction::drop;
    const auto reversed = [](Config config) {
        std::swap(config.content_policies[0], config.content_policies[1]);
        return config;
    };
    EXPECT_EQ(differences(own, reversed(own)), "");
    own.content_policies[0].action = routing::PolicyAction::mirror;
    EXPECT_EQ(differences(own, reversed(own)), "priority");
}

TEST(settings_digest, either_router_can_mark_a_difference_as_intended) {
    Config other = secured_router();
    other.tenants[0].agents_max = 5;
    other.tenants[0].exclusive = true;
    other.system.ignore_advice = {"settings_differ:agents_max"};
    EXPECT_EQ(differences(secured_router(), other), "exclusive");
    EXPECT_EQ(differences(other, secured_router()), "exclusive");
}

TEST(settings_digest, keys_have_distinct_ids_and_fit_one_message) {
    const SettingsDigest settings = settings_of(secured_router(), {});
    EXPECT_EQ(std::ssize(settings), 2 + std::ranges::count_if(config_keys(), is_compared));
    const std::string text = encode_peer_message(SettingsAnswer{settings});
    EXPECT_LE(text.size(), kPeerMessageBytesMax);
    EXPECT_EQ(std::get<SettingsAnswer>(decode_peer_message(text).value()).settings, settings);
}

// Other releases compare these numbers.
TEST(settings_digest, the_digest_of_a_file_never_changes) {
    const SettingsDigest settings = settings_of(secured_router(), {});
    EXPECT_EQ(setting_id(SectionKind::port, "identity"), 53499);
    EXPECT_EQ(settings.at(setting_id(SectionKind::port, "identity")), 2364590457U);
    EXPECT_EQ(settings.at(setting_id(SectionKind::tenant, "")), 3831655522U);
}

TEST(peer_reports, a_check_waits_for_lost_settings_and_none_are_sent_twice) {
    const SettingsDigest theirs{{1, 2}};
    const PeerReport report{
        .asked_ms = 1, .findings = RouterFindings{}, .settings = checksum_of(theirs)};
    PeerReports reports;
    reports.set_own_settings(7);
    const auto assumed = [&reports] {
        reports.ask({"east"}, true);
        return reports.take_questions(1).at(0).second.known_settings;
    };
    EXPECT_EQ(assumed(), 7U);
    reports.take("east", report, 1);
    EXPECT_FALSE(reports.findings_of("east", 0).has_value());
    EXPECT_EQ(assumed(), 7U);
    reports.take("east", SettingsAnswer{theirs});
    EXPECT_TRUE(reports.findings_of("east", 0).has_value());
    EXPECT_EQ(reports.other_settings(1).at(0).settings, theirs);
    EXPECT_EQ(assumed(), report.settings);
    reports.take("east", {.asked_ms = 2, .settings = 7}, 2);
    EXPECT_TRUE(reports.other_settings(2).empty()) << "it has the same settings again";
}

TEST(peer_message, advice_arrives_behind_any_number_of_findings) {
    RouterFindings findings(20, {.code = "table_fills", .text = std::string(200, 'x')});
    findings.push_back(
        {.code = "settings_differ", .text = std::string(200, 'x'), .is_advice = true});
    const std::string text = encode_peer_message(PeerReport{.findings = findings});
    EXPECT_LE(text.size(), kPeerMessageBytesMax);
    const RouterFinding last =
        std::get<PeerReport>(decode_peer_message(text).value()).findings->back();
    EXPECT_TRUE(last.is_advice && last.code == "settings_differ");
}

}  // namespace posthaste::controlplane
