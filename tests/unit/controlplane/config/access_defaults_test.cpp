// SPDX-License-Identifier: BSD-3-Clause
// Who may come in if the file does not say, and what --check reports about it.
#include "controlplane/config/access_defaults.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "controlplane/config/access_summary.h"
#include "controlplane/config/config.h"
#include "controlplane/config/tenant_rules.h"

namespace posthaste::controlplane::access_defaults_test {
namespace {

using dataplane::SourceCheck;
using Names = std::vector<std::string>;

std::string socket_at(const std::string& addresses) {
    return "[port agents]\ndevice = socket\naddresses = " + addresses + "\n";
}

std::string tenant(const std::string& name, const std::string& keys = "") {
    return "[tenant " + name + "]\nsecret_file = /" + name + "\n" + keys;
}

std::string cluster_at(const std::string& address) {
    return socket_at("127.0.0.1") +
           "[port routers]\ndevice = socket\nrole = fabric\naddresses = 0.0.0.0\nudp_port = 4748\n"
           "[cluster]\nnode = a\naddress = " +
           address + "\n";
}

Config accepted(const std::string& text) {
    const auto config = parse_config(text, "t");
    EXPECT_TRUE(config) << config.error().text;
    const auto again = parse_config(print_config(config.value()), "t");
    EXPECT_TRUE(again && *again == *config) << "printing changes the meaning of\n" << text;
    return config.value();
}

std::string refusal(const std::string& text) {
    const auto config = parse_config(text, "t");
    return config ? "accepted" : config.error().text;
}

TEST(access_defaults, a_loopback_socket_is_open_to_its_own_host) {
    for (const char* const addresses : {"127.0.0.1", "127.3.2.1", "::1", "127.0.0.1, ::1"}) {
        const PortConfig port = accepted(socket_at(addresses)).ports.at(0);
        EXPECT_EQ(port.identity, IdentityMode::open);
        EXPECT_TRUE(port.own_host_only);
        EXPECT_EQ(port.source_check, SourceCheck::strict);
    }
    EXPECT_FALSE(accepted(socket_at("127.0.0.1") + "identity = open\n").ports.at(0).own_host_only);
}

TEST(access_defaults, any_other_edge_port_must_say_who_may_register) {
    for (const std::string& port :
         {socket_at("0.0.0.0"),
          socket_at("::"),
          socket_at("10.9.0.1"),
          socket_at("127.0.0.1, 10.9.0.1"),
          socket_at("10.9.0.1") + "require_cookie = yes\nsource_check = tag\n",
          std::string("[port agents]\ndevice = net_tap0\naddresses = 10.9.0.1/24\n")}) {
        const std::string error = refusal("\n" + port);
        EXPECT_TRUE(error.starts_with("t:2: [port agents] identity: ")) << error;
        EXPECT_TRUE(error.contains("[tenant default]") && error.contains("identity = open"));
        EXPECT_EQ(accepted(port + "identity = open\n").ports.at(0).identity, IdentityMode::open);
        EXPECT_EQ(accepted(port + tenant("a")).ports.at(0).identity, IdentityMode::token);
    }
}

TEST(access_defaults, messages_need_tags_unless_the_port_is_open_or_the_file_says_otherwise) {
    const auto check_of = [](const std::string& keys) {
        return accepted(socket_at("127.0.0.1") + keys + tenant("a")).ports.at(0).source_check;
    };
    EXPECT_EQ(check_of(""), SourceCheck::tag);
    EXPECT_EQ(check_of("identity = key\n"), SourceCheck::tag);
    EXPECT_EQ(check_of("identity = open\n"), SourceCheck::strict);
    EXPECT_EQ(check_of("source_check = strict\n"), SourceCheck::strict);
}

TEST(access_defaults, a_tenant_is_closed_until_it_names_others) {
    const auto rule_of = [](const std::string& keys) {
        const Config config = accepted(socket_at("10.9.0.1") + tenant("a", keys) + tenant("b"));
        return access_rules_of(config).at(0).accept_from;
    };
    EXPECT_EQ(rule_of(""), Names{"a"});
    EXPECT_EQ(rule_of("accept_from = b\n"), Names{"b"});
    EXPECT_EQ(rule_of("accept_from = @anyone\n"), Names{});
    EXPECT_EQ(rule_of("accept_from = b, @anyone\n"), Names{});
    EXPECT_TRUE(refusal(socket_at("::") + tenant("a", "accept_from = anyone\n"))
                    .contains("did you mean @anyone?"));
}

TEST(access_defaults, listed_capabilities_are_exclusive_and_an_overlap_is_an_error) {
    const std::string port = socket_at("10.9.0.1");
    const std::string listed = "capabilities = shop/*\n";
    const std::string shared = listed + "exclusive = no\n";
    EXPECT_FALSE(accepted(port + tenant("a")).tenants.at(0).exclusive);
    EXPECT_TRUE(accepted(port + tenant("a", listed)).tenants.at(0).exclusive);
    EXPECT_FALSE(
        accepted(port + tenant("a", shared) + tenant("b", shared)).tenants.at(0).exclusive);
    for (const char* const other : {"shop/*", "shop/cart", "shop/cart/*", "sh*", "*"}) {
        for (const char* const more : {"", "exclusive = no\n"}) {
            const std::string second =
                tenant("b", "capabilities = " + std::string(other) + "\n" + more);
            for (const char* const first : {"shop/*", "shop/cart/add, shop/cart"}) {
                const std::string error = refusal(
                    port + tenant("a", "capabilities = " + std::string(first) + "\n") + second);
                EXPECT_TRUE(error.contains("overlaps") && error.contains("exclusive = no"))
                    << first << " and " << other << ": " << error;
            }
        }
    }
    accepted(port + tenant("a", listed + "exclusive = yes\n") + tenant("b", shared));
    accepted(port + tenant("a", listed) + tenant("b", "capabilities = shops\nexclusive = no\n"));
}

TEST(access_defaults, a_cluster_beyond_loopback_must_say_who_may_join) {
    EXPECT_EQ(accepted(cluster_at("127.0.0.2")).cluster.keyring, "");
    const std::string error = refusal(cluster_at("10.9.0.1"));
    EXPECT_TRUE(error.starts_with("t:9: [cluster] keyring: ")) << error;
    EXPECT_TRUE(error.contains("keyring = FILE") && error.contains("keyring = off"));
    EXPECT_EQ(accepted(cluster_at("10.9.0.1") + "keyring = off\n").cluster.keyring, "");
    EXPECT_EQ(accepted(cluster_at("10.9.0.1") + "keyring = Off\n").cluster.keyring, "");
    EXPECT_EQ(accepted(cluster_at("10.9.0.1") + "keyring = /off\n").cluster.keyring, "/off");
    EXPECT_TRUE(refusal(cluster_at("10.9.0.1") + "keyring = no\n").contains("allowed: off, or"));
}

TEST(access_defaults, a_reload_notices_that_a_loopback_port_is_opened) {
    const std::string port = socket_at("127.0.0.1");
    EXPECT_EQ(compare_configs(accepted(port), accepted(port + "identity = open\n")).changes,
              Names{"[port agents] identity: (not set) -> open"});
}

TEST(access_defaults, http_networks_are_addresses_or_prefixes) {
    const std::string http = socket_at("127.0.0.1") + "[http]\nallow_from = ";
    const Config config = accepted(http + "10.9.0.7, 10.8.0.0/16, 0.0.0.0/0, fd00::1\n");
    Names networks;
    for (const routing::Prefix& network : config.http.allow_from) {
        networks.push_back(network.to_text());
    }
    EXPECT_EQ(networks, (Names{"10.9.0.7/32", "10.8.0.0/16", "0.0.0.0/0", "fd00::1/128"}));
    EXPECT_NE(refusal(http + "0.0.0.0\n"), "accepted");
    EXPECT_NE(refusal(http + "office\n"), "accepted");
}

TEST(access_defaults, removed_advice_codes_say_what_to_delete) {
    for (const std::string item :
         {"open_port:agents", "tenant_without_tags", "no_keyring", "unknown_secrets"}) {
        EXPECT_TRUE(refusal(socket_at("127.0.0.1") + "[system]\nignore_advice = " + item + "\n")
                        .contains("delete '" + item + "'"));
    }
}

TEST(access_summary, names_who_may_register_and_who_may_call_whom) {
    EXPECT_EQ(
        access_summary(
            accepted(cluster_at("10.9.0.1") + "keyring = off\n" +
                     "[port guests]\ndevice = socket\naddresses = 10.9.0.1\nudp_port = 5000\n"
                     "identity = open\n" +
                     tenant("billing", "capabilities = billing/*\naccept_from = shop\n") +
                     tenant("shop") + tenant("news", "accept_from = @anyone\nports = guests\n") +
                     tenant("trial", "enforce = no\nports = guests\n"))),
        "who may register:\n"
        "  port agents: agents with the secret of tenant billing, shop (identity = token, "
        "source_check = tag)\n"
        "  port routers: no agents; it accepts only known routers\n"
        "  port guests: anyone who reaches the port (identity = open, source_check = strict)\n"
        "  cluster: any router that reaches the management address (keyring = off)\n"
        "who may call whom:\n"
        "  tenant billing: called by billing, shop; no others may offer billing/* (accept_from = "
        "shop; exclusive = yes)\n"
        "  tenant shop: called only by shop (accept_from = shop)\n"
        "  tenant news: called by anyone (accept_from = @anyone)\n"
        "  tenant trial: called by anyone (accept_from = trial; enforce = no)\n"
        "  agents without a tenant: called by anyone; may offer any name that is not exclusive, "
        "and then get its messages from all tenants\n");
}

}  // namespace
}  // namespace posthaste::controlplane::access_defaults_test
