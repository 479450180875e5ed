// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/header_pattern.h"

#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

HeaderPattern::HeaderPattern(const PortRules& rules, Family family) noexcept
    : has_addresses_(family == Family::ipv4 && rules.vlan == 0 && rules.ipv4_count == 1 &&
                     rules.shared_mac.is_zero()) {
    constexpr std::size_t kIp = outer::kEthernetBytes;
    constexpr std::size_t kMessage = kVectorBytes + kSecondBefore;
    if (rules.vlan != 0) {
        expect(8, Be16(outer::kEthertypeTag).bytes);
        expect_bits(10, 0x0f, rules.vlan >> 8U);
        expect_bits(11, 0xff, rules.vlan);
    }
    // The source is no group.
    expect_bits(outer::kMacSource - (rules.vlan != 0 ? outer::kTagBytes : 0), 0x01, 0);
    if (family == Family::ipv4) {
        expect(outer::kEthertype, Be16(outer::kEthertypeIpv4).bytes);
        expect_bits(kIp, 0xff, 0x45);   // no options
        expect_bits(kIp + 6, 0x3f, 0);  // no fragment
        expect_bits(kIp + 7, 0xff, 0);
        expect_bits(kIp + 9, 0xff, outer::kProtocolUdp);
    } else {
        expect(outer::kEthertype, Be16(outer::kEthertypeIpv6).bytes);
        expect_bits(kIp, 0xf0, 0x60);
        expect_bits(kIp + 6, 0xff, outer::kProtocolUdp);  // no extension header
    }
    if (has_addresses_) {
        expect(0, rules.mac.bytes);
        expect(kIp + outer::kIpv4Destination, std::span(rules.ipv4[0].bytes).first(4));
    }
    expect(kMessage - outer::kUdpBytes + outer::kUdpDestination, Be16(rules.udp_port).bytes);
    expect(kMessage, Be16(kMagic).bytes);
    expect_bits(kMessage + offsetof(WireHeader, version_length), 0xf0, kVersion << 4U);
    static_assert(kStrategyMax == 3 && kAddressingMax < 4);
    expect_bits(kMessage + offsetof(WireHeader, addressing_strategy), 0xcc, 0);
    // A payload below 32 KiB, so that lengths can be added in 16 bits.
    expect_bits(kMessage + offsetof(WireHeader, payload_length), 0x80, 0);
    constexpr std::size_t kLowFlags = kMessage + offsetof(WireHeader, flags) + 1;
    if (rules.edge) {
        expect_bits(kLowFlags, flag::relayed | flag::redirected, 0);
    } else {
        expect_bits(kLowFlags, flag::relayed, flag::relayed);
    }
}

void HeaderPattern::expect(std::size_t at, std::span<const std::uint8_t> bytes) noexcept {
    for (const std::uint8_t byte : bytes) {
        expect_bits(at++, 0xff, byte);
    }
}

void HeaderPattern::expect_bits(std::size_t at, unsigned mask, unsigned value) noexcept {
    mask_[at] = static_cast<std::uint8_t>(mask);
    expected_[at] = static_cast<std::uint8_t>(value & mask);
}

}  // namespace posthaste::routing
