// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/multicast.h"

#include <algorithm>

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;
using routing::Mac;

IpAddress solicited_node_address(const IpAddress& ip) noexcept {
    IpAddress group = {{0xff, 0x02, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, 0, 0, 0}, Family::ipv6};
    std::copy(ip.bytes.begin() + 13, ip.bytes.end(), group.bytes.begin() + 13);
    return group;
}

Mac multicast_mac(const IpAddress& group) noexcept {
    Mac mac{{0x33, 0x33, 0, 0, 0, 0}};
    std::copy(group.bytes.begin() + 12, group.bytes.end(), mac.bytes.begin() + 2);
    return mac;
}

std::vector<Mac> discovery_groups(const std::vector<routing::Prefix>& addresses) {
    std::vector<Mac> groups;
    for (const routing::Prefix& own : addresses) {
        if (own.address.family != Family::ipv6) {
            continue;
        }
        for (const IpAddress& group : {kAllNodes, solicited_node_address(own.address)}) {
            if (std::ranges::find(groups, multicast_mac(group)) == groups.end()) {
                groups.push_back(multicast_mac(group));
            }
        }
    }
    return groups;
}

}  // namespace posthaste::controlplane
