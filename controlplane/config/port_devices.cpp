// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/port_devices.h"

#include <algorithm>
#include <sstream>

namespace posthaste::controlplane {

namespace {

bool is_bonding_device(const dataplane::DeviceString& device) {
    return device.name().starts_with("net_bonding");
}

}  // namespace

std::vector<std::string> devices_of(const PortConfig& port) {
    if (port.device.empty()) {
        return port.members;
    }
    std::vector<std::string> members;
    if (const dataplane::DeviceString device(port.device); is_bonding_device(device)) {
        std::istringstream items(device.arguments());
        for (std::string item; std::getline(items, item, ',');) {
            // DPDK 23.11 has renamed the argument.
            if (item.starts_with("slave=") || item.starts_with("member=")) {
                members.push_back(item.substr(item.find('=') + 1));
            }
        }
    }
    return members.empty() ? std::vector{port.device} : members;
}

std::size_t device_port_of(const Config& config, std::size_t index) {
    const std::string& name = config.ports[index].parent;
    const auto parent = std::ranges::find(config.ports, name, &PortConfig::name);
    return name.empty() || parent == config.ports.end()
               ? index
               : static_cast<std::size_t>(parent - config.ports.begin());
}

std::vector<const PortConfig*> ports_on_device(const Config& config, const PortConfig& port) {
    std::vector<const PortConfig*> ports{&port};
    for (const PortConfig& other : config.ports) {
        if (!other.parent.empty() && other.parent == port.name) {
            ports.push_back(&other);
        }
    }
    return ports;
}

BondMode bond_mode_of(const PortConfig& port) {
    const dataplane::DeviceString device(port.device);
    if (!is_bonding_device(device)) {
        return port.bond;
    }
    const auto mode = device.value("mode");
    if (mode == "4") {
        return BondMode::lacp;
    }
    return mode == "1" ? BondMode::active_backup : BondMode::none;
}

bool can_be_member(const dataplane::DeviceString& device) {
    const dataplane::DriverTraits& traits = dataplane::traits_of(device.name());
    return (device.pci() || device.name().starts_with("net_")) && !is_bonding_device(device) &&
           !traits.needs_address && !traits.keeps_buffers;
}

}  // namespace posthaste::controlplane
