// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/workers/source_numbers.h"

#include <algorithm>
#include <vector>

#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;
using routing::PortSources;

namespace {

void renumber(PortSources::Numbered& numbered,
              Family family,
              const std::vector<IpAddress>& wanted) {
    for (IpAddress& ip : numbered) {
        ip = std::ranges::count(wanted, ip) > 0 ? ip : IpAddress{};
    }
    for (const IpAddress& ip : wanted) {
        const auto free = std::ranges::find(numbered, IpAddress{});
        if (ip.family == family && std::ranges::count(numbered, ip) == 0 &&
            free < numbered.begin() + routing::kAnySource) {
            *free = ip;
        }
    }
}

}  // namespace

PortSources number_sources(const PortConfig& port, const PortSources& before) {
    if (port.role != dataplane::Role::edge) {
        return {};
    }
    std::vector<IpAddress> wanted = shared_addresses_of(port);
    for (const IpAddress& service : service_addresses(port)) {
        wanted.push_back(service);
    }
    for (const routing::Prefix& own : port.addresses) {
        wanted.push_back(own.address);
    }
    PortSources next = before;
    renumber(next.ipv4, Family::ipv4, wanted);
    renumber(next.ipv6, Family::ipv6, wanted);
    return next;
}

// Where the port leaves no choice, number 0 gives the same address.
std::uint8_t source_for_static_agent(const PortConfig& port, Family family) {
    const auto count = std::ranges::count_if(
        port.addresses, [family](const auto& own) { return own.address.family == family; });
    return count > 1 && !shared_address_of(port, family) ? routing::kAnySource : 0;
}

}  // namespace posthaste::controlplane
