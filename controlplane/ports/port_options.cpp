// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_options.h"

#include <algorithm>
#include <iterator>

#include "controlplane/config/port_addresses.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/ports/multicast.h"

namespace posthaste::controlplane {

namespace {

// IEEE 802.3, annex 57A: the destination of LACP frames.
constexpr routing::Mac kSlowProtocolsMac{{0x01, 0x80, 0xc2, 0, 0, 0x02}};

// What the device needs for one of its ports.
void add_needs(const PortConfig& port, dataplane::PortOptions& options) {
    options.mtu = std::max(options.mtu, port.mtu);
    options.rx_checksum = options.rx_checksum || port.verify_checksum;
    if (!port.parent.empty()) {
        options.other_vlans.push_back(port.vlan);
    }
    for (const routing::IpAddress& shared : shared_addresses_of(port)) {
        options.virtual_macs.push_back(virtual_router_mac(virtual_router_id(port), shared.family));
    }
}

}  // namespace

dataplane::PortOptions port_options(const Config& config,
                                    const PortConfig& port,
                                    rte_mempool* pool) {
    dataplane::PortOptions options;
    options.name = port.name;
    options.system_name = config.system.name;
    options.device = port.device;
    options.rx_queues = port.queues;
    options.fit_rx_queues = port.auto_queues;
    options.tx_queues = static_cast<std::uint16_t>(config.dataplane.workers);
    options.mtu = port.mtu;
    options.vlan = port.vlan;
    options.rx_descriptors = config.dataplane.rx_descriptors;
    options.tx_descriptors = config.dataplane.tx_descriptors;
    options.pool = pool;
    options.mac = port.mac;
    options.promiscuous = port.promiscuous;
    options.link_speed = port.link_speed;
    options.fec = port.fec;
    options.chains = std::ranges::any_of(config.ports, [](const PortConfig& other) {
        return dataplane::gives_chains(dataplane::DeviceString(other.device));
    });
    options.groups = multicast_groups(config, port);
    options.rx_checksum = port.verify_checksum;
    options.link_wait_ms = port.link_wait_ms;
    options.reconnect = port.reconnect;
    options.among_sockets = has_only_sockets(config);
    options.udp_port = udp_port_of(config, port);
    for (const routing::Prefix& own : port.addresses) {
        options.addresses.push_back(own.address);
    }
    for (const PortConfig* const sharing : ports_on_device(config, port)) {
        add_needs(*sharing, options);
    }
    return options;
}

std::vector<routing::Mac> multicast_groups(const Config& config, const PortConfig& owner) {
    std::vector<routing::Mac> groups;
    for (const PortConfig* const port : ports_on_device(config, owner)) {
        std::ranges::copy(discovery_groups(port->addresses), std::back_inserter(groups));
        if (port->shared_address) {
            groups.push_back(kVrrpGroupMac);
        }
        if (port->shared_address6) {
            groups.push_back(multicast_mac(kVrrpGroup6));
            groups.push_back(multicast_mac(solicited_node_address(*port->shared_address6)));
        }
    }
    if (is_lacp(owner)) {
        groups.push_back(kSlowProtocolsMac);
    }
    return groups;
}

}  // namespace posthaste::controlplane
