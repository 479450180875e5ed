// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/path_test.h"

#include <gtest/gtest.h>

#include "tests/support/drop_text.h"
#include "tests/support/frame_builder.h"

using namespace posthaste::routing;
using namespace posthaste::test;

namespace {

// From the router with mac(9) to the one of fabric_rules().
Hop to_the_other_router(Family family, std::uint16_t vlan) {
    Hop hop;
    hop.source_mac = mac(kSenderNumber);
    hop.destination_mac = mac(kBoxNumber);
    hop.vlan = vlan;
    hop.source_ip = family == Family::ipv6 ? ipv6(kSenderNumber) : ipv4(kSenderNumber);
    hop.destination_ip = family == Family::ipv6 ? ipv6(kBoxNumber) : ipv4(kBoxNumber);
    hop.udp_port = kUdpPortDefault;
    hop.udp_source = 4'800;  // this router receives on another port
    return hop;
}

}  // namespace

TEST(path_test, is_valid_on_a_fabric_port_only_and_its_answer_comes_back) {
    for (const Family family : {Family::ipv4, Family::ipv6}) {
        for (const std::uint16_t vlan : {0, 7}) {
            for (const std::uint16_t ip_bytes : {0, 1'500}) {
                PortRules rules = fabric_rules();
                rules.vlan = vlan;
                FrameBytes frame = write_path_test(
                    to_the_other_router(family, vlan),
                    {.session = 0x1234, .number = 0xfff0 + 5U, .ip_bytes = ip_bytes});
                EXPECT_EQ(frame.size(),
                          (vlan == 0 ? 14U : 18U) + (ip_bytes != 0            ? 1'500U
                                                     : family == Family::ipv6 ? 112U
                                                                              : 92U));
                EXPECT_EQ(udp_checksum_field(frame), full_udp_checksum(frame));
                const Parsed parsed = parse(frame, rules);
                ASSERT_EQ(parsed.drop, Drop::none);
                EXPECT_EQ(parsed.view.kind, FrameKind::path_test);
                EXPECT_EQ(header_of(frame.data(), parsed.view).performative, 1);
                rules.edge = true;
                EXPECT_EQ(parse(frame, rules).drop, Drop::bad_type);

                frame.resize(
                    answer_in_place(frame, parsed.view, Type::path_reply, ErrorCode::none, {}));
                PortRules sender = rules;
                sender.edge = false;
                sender.mac = mac(kSenderNumber);
                sender.udp_port = 4'800;
                sender.ipv4[0] = ipv4(kSenderNumber);
                sender.ipv6[0] = ipv6(kSenderNumber);
                const Parsed reply = parse(frame, sender);
                ASSERT_EQ(reply.drop, Drop::none);
                EXPECT_EQ(reply.view.kind, FrameKind::path_reply);
                const WireHeader& header = header_of(frame.data(), reply.view);
                EXPECT_EQ(header.conversation, 0x1234U);
                EXPECT_EQ(header.message, 0xfff5U);
            }
        }
    }
}
