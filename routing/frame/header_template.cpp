// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/header_template.h"

#include <algorithm>

namespace posthaste::routing {

namespace {

constexpr std::uint64_t kOneHop = 0x100;  // in the word of the hop limit, in memory order

// What a source adds to the UDP checksum: the old values less the new ones.
std::uint64_t udp_change_of(const MessageSource& source) noexcept {
    // A multiple of 0xffff, which keeps the difference above 0.
    constexpr std::uint64_t kMultiple = std::uint64_t{0xffff} << 24;
    const std::size_t bytes = source.ip.family == Family::ipv6 ? 16 : 4;
    return kMultiple + kOneHop - __builtin_bswap16(source.added_flags) -
           outer::memory_sum(source.ip.bytes.data(), bytes) - __builtin_bswap16(source.udp_port);
}

std::uint32_t ports_replaced_by(const MessageSource& source) noexcept {
    return source.udp_port == 0 ? 0xffff0000 : 0xffffffff;
}

}  // namespace

Ipv4Template::Ipv4Template(const MessageSource& source) noexcept
    : udp_change_(udp_change_of(source)), replaced_ports_(ports_replaced_by(source)) {
    std::uint8_t* const ip = &added_[outer::kEthernetBytes];
    const IpAddress nobody;
    std::ranges::copy(source.mac.bytes, &added_[outer::kMacSource]);
    outer::store_be16(&added_[outer::kEthertype], outer::kEthertypeIpv4);
    outer::write_ipv4(ip, source.ip.bytes.data(), nobody.bytes.data(), 0);
    outer::store_be16(ip + 2, 0);   // total length
    outer::store_be16(ip + 10, 0);  // checksum
    outer::store_be16(ip, 0);       // version, header length, traffic class
    ip_sum_ = outer::fold(outer::memory_sum(ip, outer::kIpv4Bytes));
    outer::store_be16(ip + outer::kIpv4Bytes, source.udp_port);
    added_[kOuterBytes + offsetof(WireHeader, hop_limit)] = 0xff;
    outer::store_be16(&added_[kOuterBytes + offsetof(WireHeader, flags)], source.added_flags);

    outer::store(&kept_[14], ~std::uint32_t{0});  // from the version to the total length
    outer::store(&kept_[34], ~replaced_ports_);
    std::fill(&kept_[38], kept_.end(), std::uint8_t{0xff});  // from the UDP length on
}

Ipv6Template::Ipv6Template(const MessageSource& source) noexcept
    : udp_change_(udp_change_of(source)),
      replaced_ports_(ports_replaced_by(source)),
      source_port_(__builtin_bswap16(source.udp_port)),
      header_change_(static_cast<std::uint32_t>(
          (std::uint64_t{__builtin_bswap16(source.added_flags)} << 16) - kOneHop)) {
    std::array<std::uint8_t, kOuterBytes> frame{};
    std::ranges::copy(source.mac.bytes, &frame[outer::kMacSource]);
    outer::store_be16(&frame[outer::kEthertype], outer::kEthertypeIpv6);
    const std::uint8_t* const ip = source.ip.bytes.data();
    outer::write_ipv6(&frame[outer::kEthernetBytes], ip, ip, 0);
    std::copy_n(&frame[outer::kMacSource], head_.size(), head_.begin());
}

}  // namespace posthaste::routing
