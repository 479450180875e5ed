// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/prepared_port.h"

#include <algorithm>
#include <cstring>

namespace posthaste::dataplane {

namespace {

std::uint64_t mac_word(const routing::Mac& mac) noexcept {
    std::uint64_t word = 0;
    std::memcpy(&word, mac.bytes.data(), mac.bytes.size());
    return word;
}

std::uint32_t ipv4_word(const routing::IpAddress& ip) noexcept {
    return routing::outer::load<std::uint32_t>(ip.bytes.data());
}

}  // namespace

PreparedPort::PreparedPort(const routing::PortRules& rules, std::uint16_t mtu) noexcept
    : ipv4_pattern(rules, routing::Family::ipv4),
      ipv6_pattern(rules, routing::Family::ipv6),
      accepted_macs{mac_word(rules.mac),
                    mac_word(rules.mac_of(rules.shared_ip)),
                    mac_word(rules.mac_of(rules.shared_ip6))} {
    namespace outer = routing::outer;
    const auto source = [&rules](const routing::Mac& mac, const routing::IpAddress& ip) {
        return routing::MessageSource{
            mac, ip, rules.udp_source(), rules.edge ? std::uint16_t{0} : routing::flag::relayed};
    };
    const auto room_behind = [mtu](std::uint32_t ip_bytes) {
        return mtu - std::min<std::uint32_t>(mtu, ip_bytes + outer::kUdpBytes);
    };
    for (const routing::IpAddress& ip : rules.own_addresses(routing::Family::ipv4)) {
        own_ipv4_address[own_ipv4_count] = __builtin_bswap32(ipv4_word(ip));
        own_ipv4[own_ipv4_count++] = routing::Ipv4Template(source(rules.mac, ip));
    }
    const auto own6 = rules.own_addresses(routing::Family::ipv6);
    for (std::size_t i = 0; i < own6.size(); ++i) {
        own_ipv6[i] = routing::Ipv6Template(source(rules.mac, own6[i]));
    }
    for (std::uint8_t number = 0; number <= routing::kAnySource; ++number) {
        const auto bit = static_cast<std::uint16_t>(1U << number);
        if (const auto* const ip = rules.source_address(routing::Family::ipv4, number)) {
            ipv4_sources[number] = routing::Ipv4Template(source(rules.mac_of(*ip), *ip));
            ipv4_source_mask |= bit;
        }
        if (const auto* const ip = rules.source_address(routing::Family::ipv6, number)) {
            ipv6_sources[number] = routing::Ipv6Template(source(rules.mac_of(*ip), *ip));
            ipv6_source_mask |= bit;
        }
    }
    usual_ipv4 = ipv4_sources[0];
    has_one_ipv4_source = (ipv4_source_mask & 1) != 0;
    const bool sends_ipv4 = !rules.shared_ip.is_none() || own_ipv4_count > 0;
    const bool sends_ipv6 = !rules.shared_ip6.is_none() || !own6.empty();
    ipv4_bytes_max = sends_ipv4 ? room_behind(outer::kIpv4Bytes) : 0;
    ipv6_bytes_max = sends_ipv6 ? room_behind(outer::kIpv6Bytes) : 0;
    if (rules.vlan != 0) {
        vlan_tag = __builtin_bswap32(std::uint32_t{outer::kEthertypeTag} << 16 | rules.vlan);
    }
    for (unsigned i = 0; i < accepted_ipv4.size(); ++i) {
        accepted_ipv4[i] = ipv4_word(rules.ipv4[i < rules.ipv4_count ? i : 0]);
    }
}

}  // namespace posthaste::dataplane
