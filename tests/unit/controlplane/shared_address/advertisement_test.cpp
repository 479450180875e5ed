// SPDX-License-Identifier: BSD-3-Clause
// VRRP advertisements: against scapy's bytes, and against bytes nobody should send.
#include "controlplane/shared_address/advertisement.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/neighbour_golden.h"

namespace posthaste::controlplane {
namespace {

using routing::IpAddress;

// Ether()/IP(src="10.0.0.2", ttl=255, flags="DF", tos=0xc0)/VRRPv3(vrid=7, priority=200, adv=25,
// addrlist=["10.0.0.100"]) of scapy 2.5, with source MAC 00:00:5e:00:01:07. Not padded.
constexpr std::string_view kByScapy =
    "01005e00001200005e000107080045c0002000004000ff7090990a000002e00000123107c801001911e90a000064";
constexpr std::size_t kIp = 14;
constexpr std::size_t kVrrp = 34;

const Advertisement kContent = {.source = *IpAddress::from_text("10.0.0.2"),
                                .id = 7,
                                .priority = 200,
                                .interval_ms = 250,
                                .addresses = {*IpAddress::from_text("10.0.0.100")}};

std::string fault_after(std::size_t at, std::uint8_t value) {
    std::vector<std::uint8_t> frame = test::golden::bytes_of(kByScapy);
    frame[at] = value;
    const auto parsed = parse_advertisement(frame);
    return parsed ? "none" : std::string(parsed.error());
}

TEST(advertisement, is_written_as_scapy_writes_it) {
    std::vector<std::uint8_t> expected = test::golden::bytes_of(kByScapy);
    expected.resize(60);
    EXPECT_EQ(make_advertisement({virtual_router_mac(7), 0}, kContent), expected);
}

TEST(advertisement, of_scapy_is_read) {
    EXPECT_EQ(parse_advertisement(test::golden::bytes_of(kByScapy)), kContent);
}

TEST(advertisement, with_a_tag_and_two_addresses_is_read_as_written) {
    Advertisement content = kContent;
    content.addresses.push_back(*IpAddress::from_text("10.0.0.101"));
    content.interval_ms = 40'950;
    EXPECT_EQ(parse_advertisement(make_advertisement({virtual_router_mac(7), 9}, content)),
              content);
}

TEST(advertisement, over_ipv6_is_written_and_read_as_by_scapy) {
    // IPv6(src="fe80::2", hlim=255, tc=0xc0), and addrlist=["fd00::64"]
    std::vector<std::uint8_t> frame = test::golden::bytes_of(
        "33330000001200005e00020786dd6c000000001870fffe800000000000000000000000000002ff02"
        "00000000000000000000000000123107c80100190b59fd000000000000000000000000000064");
    Advertisement content = kContent;
    content.source = *IpAddress::from_text("fe80::2");
    content.addresses = {*IpAddress::from_text("fd00::64")};
    const LinkSide link{virtual_router_mac(7, routing::Family::ipv6), 0};
    EXPECT_EQ(make_advertisement(link, content), frame);
    EXPECT_EQ(make_advertisement(link, content, false), frame) << "IPv6 has one checksum only";
    EXPECT_EQ(parse_advertisement(frame), content);
    for (frame.pop_back(); !frame.empty(); frame.pop_back()) {
        EXPECT_FALSE(parse_advertisement(frame).has_value()) << frame.size();
    }
}

TEST(advertisement, may_have_the_checksum_of_rfc_9568) {
    const FrameBytes frame = make_advertisement({virtual_router_mac(7), 0}, kContent, false);
    // ~(0x3107 + 0xc801 + 0x0019 + 0x0a00 + 0x0064), with the carry
    EXPECT_EQ(frame[kVrrp + 6] << 8 | frame[kVrrp + 7], 0xfc79);
    EXPECT_EQ(parse_advertisement(frame), kContent);
}

TEST(advertisement, is_refused_with_the_reason) {
    EXPECT_EQ(fault_after(kIp + 8, 254), "its TTL is not 255, so it comes from another network");
    EXPECT_EQ(fault_after(kIp + 9, 17), "it is not VRRP");
    EXPECT_EQ(fault_after(kVrrp, 0x21), "it has version 2 of VRRP, not 3");
    EXPECT_EQ(fault_after(kVrrp, 0x32), "it is not an advertisement of VRRP version 3");
    EXPECT_EQ(fault_after(kVrrp + 2, 201), "its checksum is wrong");
    EXPECT_EQ(fault_after(kIp + 15, 3), "its checksum is wrong");  // the pseudo header counts
    EXPECT_EQ(fault_after(kVrrp + 3, 2), "it is too short");
    Advertisement hasty = kContent;
    hasty.interval_ms = 9;
    EXPECT_EQ(parse_advertisement(make_advertisement({virtual_router_mac(7), 0}, hasty)).error(),
              "its interval is 0");
}

TEST(advertisement, that_is_cut_off_is_refused) {
    const std::vector<std::uint8_t> frame = test::golden::bytes_of(kByScapy);
    for (std::size_t bytes = 0; bytes < frame.size(); ++bytes) {
        EXPECT_FALSE(parse_advertisement(std::span(frame).first(bytes)).has_value()) << bytes;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
