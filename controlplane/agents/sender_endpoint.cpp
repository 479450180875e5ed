// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/sender_endpoint.h"

#include <algorithm>
#include <cstddef>

namespace posthaste::controlplane {

using routing::Endpoint;
using routing::FrameView;

namespace {

bool is_own(const dataplane::PortView& port, const routing::IpAddress& ip) noexcept {
    const auto& rules = port.rules;
    const auto* const own4 = rules.ipv4.data();
    const auto* const own6 = rules.ipv6.data();
    return std::find(own4, own4 + rules.ipv4_count, ip) != own4 + rules.ipv4_count ||
           std::find(own6, own6 + rules.ipv6_count, ip) != own6 + rules.ipv6_count;
}

// Whether the frame came to another address than the one that the port shares.
bool is_beside_shared(const dataplane::PortView& port,
                      std::span<const std::uint8_t> frame,
                      const FrameView& view) noexcept {
    constexpr std::size_t kIpv4Destination = 16;
    const routing::IpAddress& shared = port.rules.shared_ip;
    return view.family == routing::Family::ipv4 && !shared.is_none() &&
           !std::equal(shared.bytes.begin(),
                       shared.bytes.begin() + 4,
                       frame.begin() + static_cast<std::ptrdiff_t>(view.l3 + kIpv4Destination));
}

}  // namespace

tl::expected<Endpoint, std::string> sender_endpoint(std::uint16_t ingress,
                                                    const dataplane::PortView& port,
                                                    std::span<const std::uint8_t> frame,
                                                    const FrameView& view) {
    const routing::OuterSource from = routing::outer_source(frame.data(), view);
    if (from.mac.is_group() || from.mac.is_zero() || from.mac == port.rules.mac ||
        from.mac == port.rules.shared_mac) {
        return tl::unexpected(std::string("the source MAC is no host's"));
    }
    if (!from.ip.is_unicast_host() || is_own(port, from.ip)) {
        return tl::unexpected(std::string("the source address is no host's"));
    }
    if (from.udp_port == 0) {
        return tl::unexpected(std::string("the UDP source port is 0"));
    }
    return Endpoint{.ip = from.ip,
                    .at_own_address = is_beside_shared(port, frame, view),
                    .udp_port = from.udp_port,
                    .mac = from.mac,
                    .port = ingress};
}

}  // namespace posthaste::controlplane
