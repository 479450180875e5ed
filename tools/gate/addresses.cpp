// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/addresses.h"

#include <algorithm>
#include <cstring>

#include "controlplane/files/descriptor.h"

namespace posthaste::gate {

IpAddress unmapped(const IpAddress& address) {
    constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    if (address.family != routing::Family::ipv6 ||
        !std::equal(kMapped.begin(), kMapped.end(), address.bytes.begin())) {
        return address;
    }
    IpAddress inner{.family = routing::Family::ipv4};
    std::memcpy(inner.bytes.data(), &address.bytes[kMapped.size()], 4);
    return inner;
}

IpAddress ip_of(const link::SocketAddress& address) {
    const bool is_v4 = address.any.sa_family == AF_INET;
    IpAddress ip{.family = is_v4 ? routing::Family::ipv4 : routing::Family::ipv6};
    std::memcpy(ip.bytes.data(),
                is_v4 ? static_cast<const void*>(&address.v4.sin_addr) : &address.v6.sin6_addr,
                ip.size());
    return unmapped(ip);
}

std::optional<link::SocketAddress> peer_of(int socket) {
    link::SocketAddress peer;
    socklen_t size = sizeof peer.v6;
    return ::getpeername(socket, &peer.any, &size) == 0 ? std::optional(peer) : std::nullopt;
}

bool is_in(std::span<const routing::Prefix> networks, const IpAddress& address) {
    return std::ranges::any_of(networks, [&](const auto& each) { return each.contains(address); });
}

// On IPv6's address for all, Linux takes IPv4 too.
IpAddress holder_of(IpAddress address) {
    std::fill(address.bytes.begin() + 8, address.bytes.end(), 0);
    return address;
}

bool is_loopback_name(std::string_view host) {
    const std::optional<IpAddress> address = IpAddress::from_text(host);
    return address ? address->is_loopback() : host == "localhost";
}

std::string_view host_in(std::string_view authority) {
    if (authority.starts_with('[')) {
        return authority.substr(1, authority.find(']') - 1);
    }
    const std::size_t colon = authority.find(':');
    return colon == authority.rfind(':') ? authority.substr(0, colon) : authority;
}

}  // namespace posthaste::gate
