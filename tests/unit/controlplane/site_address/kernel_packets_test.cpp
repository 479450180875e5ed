// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/kernel_packets.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string_view>
#include <vector>

#include "controlplane/site_address/route_offer.h"
#include "tests/support/neighbour_golden.h"

namespace posthaste::controlplane {
namespace {

// IP(src="10.1.0.0", dst="10.1.0.1")/TCP(sport=40000, dport=179, flags="PA") with a BGP KEEPALIVE,
// by scapy 2.5.
constexpr std::string_view kKeepaliveByScapy =
    "4500003b00010000400666ba0a0100000a0100019c4000b3000000000000000050182000dab00000"
    "ffffffffffffffffffffffffffffffff001304";
constexpr std::size_t kTcpAt = 20;

TEST(kernel_packets, bgp_passes_in_a_tagged_frame_without_its_padding) {
    std::vector<std::uint8_t> bytes = test::golden::bytes_of(kKeepaliveByScapy);
    const auto packet = kernel_packet(bytes);
    ASSERT_TRUE(packet.has_value());
    EXPECT_TRUE(shows_bgp_session(*packet));
    FrameBytes frame = frame_of(*packet, {{{2, 0, 0, 0, 0, 1}}, 7}, {{2, 0, 0, 0, 0, 2}});
    frame.resize(frame.size() + 4);
    const auto received = kernel_packet_in(frame);
    ASSERT_TRUE(received.has_value());
    EXPECT_EQ(std::vector(received->bytes.begin(), received->bytes.end()), bytes);
    EXPECT_EQ(received->destination.to_text(), "10.1.0.1");
}

TEST(kernel_packets, other_ports_fragments_and_short_packets_do_not_pass) {
    const std::vector<std::uint8_t> whole = test::golden::bytes_of(kKeepaliveByScapy);
    for (const std::size_t at : {std::size_t{7}, std::size_t{9}, kTcpAt + 3}) {
        std::vector<std::uint8_t> bytes = whole;
        ++bytes[at];
        EXPECT_FALSE(kernel_packet(bytes).has_value()) << at;
    }
    for (std::vector<std::uint8_t> bytes = whole; !bytes.empty();) {
        bytes.pop_back();
        EXPECT_FALSE(kernel_packet(bytes).has_value()) << bytes.size();
    }
}

TEST(kernel_packets, only_a_partial_checksum_is_completed) {
    const std::vector<std::uint8_t> whole = test::golden::bytes_of(kKeepaliveByScapy);
    std::vector<std::uint8_t> bytes = whole;
    bytes[kTcpAt + 16] = 0x14;  // 0x0a01 + 0x0a01 + 1, the protocol 6, and the length 39
    bytes[kTcpAt + 17] = 0x31;
    complete_checksum(*kernel_packet(bytes));
    EXPECT_NE(bytes, whole);
    bytes[kTcpAt + 17] = 0x30;
    complete_checksum(*kernel_packet(bytes));
    EXPECT_EQ(bytes, whole);
}

TEST(route_offer, a_router_that_is_not_able_takes_no_agents_but_keeps_its_own) {
    using enum RouteOffer;
    const ServiceState keeps{.fitness = Fitness::keeps};
    EXPECT_EQ(next_offer(withdrawn, {}, true), offered);
    EXPECT_EQ(next_offer(withdrawn, keeps, true), last_resort);
    EXPECT_EQ(next_offer(offered, keeps, true), offered);
    EXPECT_EQ(next_offer(offered, {.fitness = Fitness::yields}, true), last_resort);
    EXPECT_EQ(next_offer(offered, {.gives_agents_away = true}, true), withdrawn);
    EXPECT_EQ(next_offer(offered, {}, false), withdrawn);
}

}  // namespace
}  // namespace posthaste::controlplane
