// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/prepared_port.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace posthaste::dataplane {

namespace {

std::uint64_t mac_word(const routing::Mac& mac) noexcept {
    std::uint64_t word = 0;
    std::memcpy(&word, mac.bytes.data(), mac.bytes.size());
    return word;
}

int common_bits(const routing::IpAddress& a, const routing::IpAddress& b) noexcept {
    const auto differ = [&](std::size_t at) {
        return std::byteswap(routing::outer::load<std::uint64_t>(&a.bytes[at]) ^
                             routing::outer::load<std::uint64_t>(&b.bytes[at]));
    };
    return differ(0) != 0 ? std::countl_zero(differ(0)) : 64 + std::countl_zero(differ(8));
}

}  // namespace

PreparedPort::PreparedPort(const routing::PortRules& rules) noexcept
    : accepted_macs{mac_word(rules.mac),
                    mac_word(rules.mac_of(rules.shared_ip)),
                    mac_word(rules.mac_of(rules.shared_ip6))},
      vlan_tag(routing::vlan_tag_of(rules)) {}

const routing::IpAddress* address_of_source(const routing::PortRules& rules,
                                            routing::Family family,
                                            std::uint8_t source) noexcept {
    if (source < kFirstOwnSource) {
        return rules.source_address(family, source);
    }
    const auto own = rules.own_addresses(family);
    return source - kFirstOwnSource < own.size() ? &own[source - kFirstOwnSource] : nullptr;
}

std::uint8_t source_for(const routing::PortRules& rules,
                        const routing::IpAddress& to,
                        std::uint8_t source) noexcept {
    const auto own = rules.own_addresses(to.family);
    if (own.empty() || address_of_source(rules, to.family, source) != nullptr) {
        return source;
    }
    return static_cast<std::uint8_t>(kFirstOwnSource + nearest_address(own, to));
}

std::size_t nearest_address(std::span<const routing::IpAddress> own,
                            const routing::IpAddress& to) noexcept {
    const auto shared_bits = [&to](const routing::IpAddress& ip) { return common_bits(ip, to); };
    return static_cast<std::size_t>(std::ranges::max_element(own, {}, shared_bits) - own.begin());
}

}  // namespace posthaste::dataplane
