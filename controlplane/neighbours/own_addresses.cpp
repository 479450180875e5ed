// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/neighbours/own_addresses.h"

#include <algorithm>

#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;

std::vector<FrameBytes> address_probes(const NeighbourPort& port) {
    std::vector<FrameBytes> probes;
    for (const routing::Prefix& own : port.announced()) {
        if (!port.is_service(own.address)) {
            const IpAddress nobody{{}, own.address.family};
            probes.push_back(make_request({port.mac, port.vlan}, nobody, own.address, nullptr));
        }
    }
    return probes;
}

std::vector<FrameBytes> group_reports(const NeighbourPort& port) {
    const auto link_local =
        std::ranges::find_if(port.addresses, is_link_local, &routing::Prefix::address);
    const IpAddress source =
        link_local != port.addresses.end() ? link_local->address : IpAddress{{}, Family::ipv6};
    std::vector<FrameBytes> reports;
    const auto report = [&](const IpAddress& own) {
        reports.push_back(make_group_report({port.mac, port.vlan}, source, own));
    };
    for (const routing::Prefix& own : port.announced()) {
        if (own.address.family == Family::ipv6) {
            report(own.address);
        }
    }
    if (port.shared_address6) {
        report(*port.shared_address6);
        report(kVrrpGroup6);
    }
    return reports;
}

}  // namespace posthaste::controlplane
