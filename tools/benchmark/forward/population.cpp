// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/population.h"

#include <bit>

#include "routing/capability/capability_name.h"

namespace posthaste::tools {

// The finaliser of MurmurHash3, a bijection.
std::uint32_t agent_seed(std::uint32_t number) noexcept {
    std::uint32_t seed = number + 1;
    seed = (seed ^ seed >> 16) * 0x85ebca6b;
    seed = (seed ^ seed >> 13) * 0xc2b2ae35;
    return seed ^ seed >> 16;
}

routing::AgentId agent_id(std::uint64_t number) noexcept {
    const std::uint32_t seed = agent_seed(static_cast<std::uint32_t>(number));
    return std::bit_cast<routing::AgentId>(id_of_seed(_mm_set1_epi32(static_cast<int>(seed))));
}

std::string capability_name(std::uint64_t number, routing::OfferKind offered) {
    constexpr std::size_t kDigits = 8;
    const std::string digits = std::to_string(number);
    return (offered == routing::OfferKind::name ? "bench/offered-by-name/"
                                                : "bench/reached-by-glob/") +
           std::string(digits.size() < kDigits ? kDigits - digits.size() : 0, '0') + digits;
}

routing::AgentId capability_id(std::uint64_t number, routing::OfferKind offered) {
    return routing::capability_id(capability_name(number, offered));
}

routing::Mac host_mac(std::uint8_t host) noexcept {
    return {{2, 0, 0, 0, 0, host}};
}

routing::IpAddress host_ip(routing::Family family, unsigned network, std::uint8_t host) noexcept {
    if (family == routing::Family::ipv4) {
        return {{10, 0, static_cast<std::uint8_t>(network), host}, family};
    }
    routing::IpAddress address{{0xfd}, family};
    address.bytes[7] = static_cast<std::uint8_t>(network);
    address.bytes[15] = host;
    return address;
}

routing::FibEntry route_of(const Population& population,
                           const Layout& layout,
                           std::uint32_t number) noexcept {
    constexpr unsigned kReceiversHosts = 200;
    const bool sends = population.is_sender(number);
    routing::FibEntry entry;
    entry.agent = agent_id(number);
    entry.version = number + 1;  // as the control thread gives each its own
    if (!sends && layout.remote) {
        entry.kind = routing::RouteKind::remote;
        entry.endpoint.adjacency = 0;
        entry.router = 0;
        return entry;
    }
    const auto host =
        static_cast<std::uint8_t>(kSendersHost + (sends ? 0 : 1 + number / 2 % kReceiversHosts));
    entry.endpoint.port = sends ? kIngressPort : layout.egress;
    entry.endpoint.ip = host_ip(layout.family, entry.endpoint.port, host);
    entry.endpoint.mac = host_mac(host);
    entry.endpoint.udp_port = kAgentUdpPort;
    return entry;
}

}  // namespace posthaste::tools
