// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_options.h"

#include <algorithm>

#include "controlplane/config/port_addresses.h"
#include "controlplane/ports/multicast.h"

namespace posthaste::controlplane {

dataplane::PortOptions port_options(const Config& config,
                                    const PortConfig& port,
                                    rte_mempool* pool) {
    dataplane::PortOptions options;
    options.name = port.name;
    options.system_name = config.system.name;
    options.device = port.device;
    options.rx_queues = port.queues;
    options.tx_queues = static_cast<std::uint16_t>(config.dataplane.workers);
    options.mtu = port.mtu;
    options.vlan = port.vlan;
    options.rx_descriptors = config.dataplane.rx_descriptors;
    options.tx_descriptors = config.dataplane.tx_descriptors;
    options.pool = pool;
    options.mac = port.mac;
    options.promiscuous = port.promiscuous;
    options.chains = std::ranges::any_of(config.ports, [](const PortConfig& other) {
        return dataplane::gives_chains(dataplane::DeviceString(other.device));
    });
    options.groups = multicast_groups(port);
    if (port.shared_address) {
        options.virtual_macs.push_back(virtual_router_mac(virtual_router_id(port)));
    }
    options.rx_checksum = port.verify_checksum;
    options.link_wait_ms = port.link_wait_ms;
    options.reconnect = port.reconnect;
    return options;
}

std::vector<routing::Mac> multicast_groups(const PortConfig& port) {
    std::vector<routing::Mac> groups = discovery_groups(port.addresses);
    if (port.shared_address) {
        groups.push_back(kVrrpGroupMac);
    }
    return groups;
}

}  // namespace posthaste::controlplane
