// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/neighbours/neighbour_port.h"

#include <algorithm>

#include "controlplane/config/ip_routes.h"
#include "dataplane/sockets/socket_macs.h"

namespace posthaste::controlplane {

using routing::IpAddress;

std::optional<routing::Mac> NeighbourPort::mac_of_all_peers() const {
    return is_socket ? std::optional(dataplane::kSocketPeerWithoutGsoMac) : std::nullopt;
}

bool NeighbourPort::is_on_link(const IpAddress& ip) const {
    return !is_socket &&
           std::ranges::any_of(addresses, [&ip](const auto& own) { return own.contains(ip); });
}

bool NeighbourPort::is_service(const IpAddress& ip) const {
    return std::ranges::count(service_addresses, ip) > 0;
}

std::optional<IpAddress> NeighbourPort::source_for(const IpAddress& ip) const {
    std::optional<IpAddress> first;
    for (const routing::Prefix& own : addresses) {
        if (own.contains(ip)) {
            return own.address;
        }
        if (own.address.family == ip.family && (!first || is_service(*first))) {
            first = own.address;
        }
    }
    return first;
}

std::vector<IpAddress> NeighbourPort::next_hops(const IpAddress& ip, const IpAddress& only) const {
    if (is_on_link(ip)) {
        return {ip};
    }
    std::vector<IpAddress> gateways = match_routes(all_routes(*this), ip).gateways;
    std::erase_if(gateways,
                  [&only](const IpAddress& one) { return !only.is_none() && one != only; });
    return gateways;
}

}  // namespace posthaste::controlplane
