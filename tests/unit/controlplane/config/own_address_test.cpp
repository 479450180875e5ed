// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/own_address.h"

#include <gtest/gtest.h>

#include "controlplane/config/endpoint_text.h"

namespace posthaste::controlplane {
namespace {

HostAddress host_with(const char* text, bool has_default_route = false) {
    return {routing::IpAddress::from_text(text).value_or(routing::IpAddress{}), has_default_route};
}

TEST(own_address, auto_and_networks_are_choices) {
    for (const char* text : {"auto", "10.89.0.0/24", "10.0.0.128/25", "0.0.0.0/0", "::/0"}) {
        EXPECT_TRUE(is_address_choice(text)) << text;
    }
    for (const char* text : {"10.89.0.1", "10.89.0.1/24", "10.0.0.64/25", "eth0", "fd00::1/64"}) {
        EXPECT_FALSE(is_address_choice(text)) << text;
    }
}

TEST(own_address, ipv4_and_the_default_route_come_first) {
    const std::vector all{host_with("127.0.0.1", true),
                          host_with("169.254.3.3", true),
                          host_with("fe80::1", true),
                          host_with("fd00::5", true),
                          host_with("10.1.0.5"),
                          host_with("10.2.0.5", true),
                          host_with("10.2.0.6", true)};
    EXPECT_EQ(choose_own_address("auto", all).to_text(), "10.2.0.5");
    EXPECT_EQ(choose_own_address("10.1.0.0/16", all).to_text(), "10.1.0.5");
    EXPECT_EQ(choose_own_address("::/0", all).to_text(), "fd00::5");
    EXPECT_EQ(choose_own_address("auto", std::span(all).first(5)).to_text(), "10.1.0.5");
    EXPECT_EQ(choose_own_address("auto", std::span(all).first(4)).to_text(), "fd00::5");
    EXPECT_EQ(choose_own_address("auto", std::span(all).first(3)).to_text(), "0.0.0.0");
    EXPECT_EQ(choose_own_address("fd01::/64", all).to_text(), "::");
}

TEST(own_address, host_names_are_told_from_mistyped_addresses) {
    for (const char* text : {"r1", "site_router-1_1", "a.b.svc.cluster.local.", "3com.example:1"}) {
        EXPECT_TRUE(named_endpoint_from_text(text)) << text;
    }
    for (const char* text : {"",
                             ".",
                             "10.9.0.1",
                             "10.9.0.300",
                             "10.9.1",
                             "10.9.0.l",
                             "7946",
                             "a..b",
                             "a b",
                             "-a",
                             "a:",
                             "a:0",
                             "a:99999",
                             "fd00::1",
                             "[a]:1"}) {
        EXPECT_FALSE(named_endpoint_from_text(text)) << text;
    }
    const NamedEndpoint named = named_endpoint_from_text("routers:99").value_or(NamedEndpoint{});
    EXPECT_EQ(named.name, "routers");
    EXPECT_EQ(named.port, 99);
}

}  // namespace
}  // namespace posthaste::controlplane
