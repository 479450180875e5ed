// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/ip_routes.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace posthaste::controlplane {
namespace {

using PathTexts = std::vector<std::string>;

// The paths of a router with two uplinks to another one. The arguments are further keys.
PathTexts paths_with(const std::string& first,
                     const std::string& second,
                     const std::string& router) {
    const auto config = parse_config(
        "[port a]\ndevice = net_null0\nrole = fabric\naddresses = 10.0.1.1/29\n" + first +
            "\n[port b]\ndevice = net_null1\nrole = fabric\naddresses = 10.1.1.1/31\n" + second +
            "\n[router west]\n" + router + "\n",
        "-");
    if (!config) {
        return {config.error().text};
    }
    PathTexts texts;
    for (const FabricPath& path : fabric_paths_to(*config, config->routers[0])) {
        texts.push_back(to_text(*config, path));
    }
    return texts;
}

constexpr const char* kGatewayOfA = "gateway = 10.0.1.2";
constexpr const char* kGatewayOfB = "gateway = 10.1.1.0";
const std::string kTwoAddresses = "address = 10.0.2.1\nsecond_address = 10.1.2.1\n";

TEST(ip_routes, each_default_gateway_leads_to_each_address_and_straight_paths_come_first) {
    EXPECT_EQ(paths_with(kGatewayOfA, kGatewayOfB, kTwoAddresses),
              (PathTexts{"10.0.2.1 on port a via 10.0.1.2",
                         "10.1.2.1 on port b via 10.1.1.0",
                         "10.0.2.1 on port b via 10.1.1.0",
                         "10.1.2.1 on port a via 10.0.1.2"}));
}

TEST(ip_routes, the_longest_prefix_of_all_ports_decides_and_each_gateway_is_a_path) {
    EXPECT_EQ(paths_with("routes = 10.0.0.0/8 via 10.0.1.4, 10.0.0.0/16 via 10.0.1.2 10.0.1.3",
                         "routes = 10.1.2.1 via 10.1.1.0, default via 10.1.1.0",
                         kTwoAddresses),
              (PathTexts{"10.0.2.1 on port a via 10.0.1.2",
                         "10.1.2.1 on port b via 10.1.1.0",
                         "10.0.2.1 on port a via 10.0.1.3"}));
}

TEST(ip_routes, a_named_port_is_for_the_first_address_and_the_others_for_the_rest) {
    EXPECT_EQ(paths_with(kGatewayOfA, kGatewayOfB, kTwoAddresses + "port = b"),
              (PathTexts{"10.0.2.1 on port b via 10.1.1.0", "10.1.2.1 on port a via 10.0.1.2"}));
}

TEST(ip_routes, a_port_with_the_router_on_its_link_takes_no_gateway_to_it) {
    EXPECT_EQ(paths_with(kGatewayOfA, kGatewayOfB, "address = 10.0.1.5\nsecond_address = 10.1.2.1"),
              (PathTexts{"10.0.1.5 on port a", "10.1.2.1 on port b via 10.1.1.0"}));
}

TEST(ip_routes, a_router_has_at_most_sixteen_paths_and_each_address_has_some) {
    const PathTexts paths =
        paths_with("routes = default via 10.0.1.2 10.0.1.3 10.0.1.4 10.0.1.5 10.0.1.6",
                   kGatewayOfB,
                   kTwoAddresses + "more_addresses = 10.2.2.1, 10.3.2.1");
    ASSERT_EQ(paths.size(), kFabricPathsMax);
    EXPECT_TRUE(paths.back().starts_with("10.3.2.1 "));
}

TEST(ip_routes, a_route_is_read_as_people_type_it) {
    for (const char* const text :
         {"fd00::/16 via fe80::1 fe80::2", "FD00:0::/16\tVIA  FE80::1 via fe80::2"}) {
        EXPECT_EQ(to_text(ip_route_from_text(text).value()), "fd00::/16 via fe80::1 fe80::2");
    }
    EXPECT_EQ(to_text(ip_route_from_text("default via fe80::1").value()), "::/0 via fe80::1");
    for (const char* const text : {"10.0.0.0/8",
                                   "10.0.0.0/8 via",
                                   "10.0.0.0/8 10.0.0.1",
                                   "10.0.0.0/33 via 10.0.0.1",
                                   "10.0.0.0/8 via 10.0.0.1 dev eth0",
                                   "10.0.0.0/8 via 224.0.0.1",
                                   "10.0.0.0/8 via fe80::1",
                                   "10.0.0.0/8 via 10.0.0.1 10.0.0.1"}) {
        EXPECT_FALSE(ip_route_from_text(text)) << text;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
