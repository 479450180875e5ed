// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/plan.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace {

using namespace posthaste::controlplane::selftest;
using posthaste::controlplane::parse_config;

const std::string kTwoCards =
    "[store]\npath = /var/lib/posthaste/store.db\n"
    "[port a]\ndevice = 03:00.0\nidentity = open\naddresses = 10.1.0.1/24\nmtu = 9000\n"
    "[port b]\ndevice = 04:00.0\nrole = fabric\naddresses = 10.0.0.1/24\nvlan = 5\n";
const std::string kThirdCard =
    "[port c]\ndevice = 05:00.0\nidentity = open\naddresses = fd00::1/64\n";

std::expected<Plan, std::string> plan_of(const std::string& text,
                                         const std::vector<std::string>& words) {
    const auto file = parse_config(text, "x.ini");
    if (!file) {
        return std::unexpected(file.error().text);
    }
    return parse_request(words).and_then(
        [&file](const Request& request) { return make_plan(*file, request); });
}

std::string plan_refusal(const std::string& text, const std::vector<std::string>& words) {
    const auto plan = plan_of(text, words);
    return plan ? "accepted" : plan.error();
}

TEST(selftest_plan, each_vlan_is_tried_with_its_mtu_and_the_store_is_left_alone) {
    const Plan plan = plan_of(kTwoCards + kThirdCard, {"b", "a"}).value();
    EXPECT_EQ(plan.networks, (std::vector<Network>{{0, 9'000}, {5, 1'500}}));
    ASSERT_EQ(plan.config.ports.size(), 2U);
    EXPECT_EQ(plan.config.ports[0].name, "b");
    EXPECT_EQ(plan.config.ports[0].mtu, 9'000);
    EXPECT_EQ(plan.config.store.path, "");
    EXPECT_FALSE(plan.uses_ipv6);
    EXPECT_TRUE(plan_of(kTwoCards + kThirdCard, {"a", "c"}).value().uses_ipv6);
}

TEST(selftest_plan, options_replace_the_vlans_and_mtus_of_the_file) {
    EXPECT_EQ(plan_of(kTwoCards, {"--mtu=4000"}).value().networks,
              (std::vector<Network>{{0, 4'000}, {5, 4'000}}));
    EXPECT_EQ(plan_of(kTwoCards, {"--vlan", "9", "--vlan", "0", "--vlan", "9"}).value().networks,
              (std::vector<Network>{{0, 9'000}, {9, 9'000}}));
}

TEST(selftest_plan, the_members_of_the_only_bond_are_tried_with_all_its_vlans) {
    const std::string rack =
        "[port a]\nbond = lacp\nmembers = 03:00.0, 03:00.1\nmac = 02:00:00:00:00:01\nvlan = 5\n"
        "identity = open\naddresses = 10.1.0.1/24\n"
        "[port b]\nparent = a\nvlan = 6\nmtu = 9000\nrole = fabric\naddresses = 10.0.0.1/24\n";
    const Plan plan = plan_of(rack, {}).value();
    EXPECT_EQ(plan.networks, (std::vector<Network>{{5, 1'500}, {6, 9'000}}));
    EXPECT_EQ(plan.config.ports[1].name, "a/2");
    EXPECT_TRUE(plan.config.ports[1].device.ends_with("03:00.1"));
    EXPECT_FALSE(plan.config.ports[1].mac);
    EXPECT_EQ(plan_of(rack + kThirdCard, {"b", "c"}).value().config.ports[0].members.size(), 2U);
    EXPECT_TRUE(plan_refusal(rack, {"a", "b"}).starts_with("a and b are on one device"));
    EXPECT_TRUE(plan_refusal(rack, {"a/1", "b"}).starts_with("a/1 and b are on one device"));
    EXPECT_EQ(plan_refusal(rack, {"a/1", "a/3"}),
              "x.ini has no port 'a/3'; it has: a, a/1, a/2, b");
}

TEST(selftest_plan, wrong_ports_and_values_are_refused_with_what_is_allowed) {
    EXPECT_EQ(plan_refusal(kTwoCards + kThirdCard, {}),
              "name the two ports that are connected; x.ini has: a, b, c");
    EXPECT_EQ(plan_refusal(kTwoCards, {"a", "z"}), "x.ini has no port 'z'; it has: a, b");
    EXPECT_EQ(plan_refusal(kTwoCards, {"a", "a"}),
              "a and a are on one device; name ports on two devices, or two members");
    EXPECT_TRUE(plan_refusal(kThirdCard, {}).starts_with("x.ini has one device"));
    EXPECT_TRUE(plan_refusal(kTwoCards, {"x.ini"}).starts_with("name two ports, or none"));
    EXPECT_EQ(plan_refusal(kTwoCards, {"--mtu"}), "--mtu needs a value");
    for (const std::string value : {"4095", "-1", "1.5", "7x", "99999999999"}) {
        EXPECT_EQ(plan_refusal(kTwoCards, {"--vlan", value}),
                  "--vlan " + value + ": allowed: a whole number, 0 to 4094");
    }
}

}  // namespace
