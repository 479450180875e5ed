// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/link_neighbours.h"

#include <algorithm>

namespace posthaste::controlplane {

std::optional<routing::Mac> LinkNeighbours::resolve(std::uint16_t port,
                                                    const routing::IpAddress& ip,
                                                    std::uint64_t now_ms) {
    std::vector<Host>& hosts = ports_[port];
    auto host = std::ranges::find(hosts, ip, &Host::ip);
    if (host == hosts.end()) {
        if (hosts.size() == kPerPort) {
            const auto oldest = std::ranges::min_element(hosts, {}, &Host::used_ms);
            neighbours_.release(oldest->adjacency, now_ms);
            hosts.erase(oldest);
        }
        const auto adjacency = neighbours_.acquire(port, ip, 0, now_ms);
        if (!adjacency) {
            return std::nullopt;
        }
        host = hosts.insert(hosts.end(), {ip, *adjacency});
    }
    host->used_ms = now_ms;
    const dataplane::Adjacency& via = neighbours_.adjacencies()[host->adjacency];
    return via.resolved ? std::optional(via.mac) : std::nullopt;
}

}  // namespace posthaste::controlplane
