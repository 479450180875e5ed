// SPDX-License-Identifier: BSD-3-Clause
// The devices behind the ports of a configuration.
//
// A port has a `device`, or is a bond of `members`, or is a further VLAN on the device of its
// `parent`. A `device` may be a bond, too, in DPDK's notation: "net_bonding0,mode=4,slave=...".
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane {

// The devices that have rings: the port's own, or the members of its bond. None for a port with a
// parent. Each has the port's numbers of queues.
[[nodiscard]] std::vector<std::string> devices_of(const PortConfig& port);

// The device strings as the section has them: its `device`, or its `members`.
[[nodiscard]] inline std::vector<std::string> written_devices(const PortConfig& port) {
    return port.device.empty() ? port.members : std::vector{port.device};
}

// The index of the port whose keys describe the device: that of the parent, or `index` itself.
[[nodiscard]] std::size_t device_port_of(const Config& config, std::size_t index);

// `port`, then the ports that have it as their parent.
[[nodiscard]] std::vector<const PortConfig*> ports_on_device(const Config& config,
                                                             const PortConfig& port);

// For both notations. `none` for DPDK's other modes, which the router treats as single devices.
[[nodiscard]] BondMode bond_mode_of(const PortConfig& port);

[[nodiscard]] inline bool is_lacp(const PortConfig& port) {
    return bond_mode_of(port) == BondMode::lacp;
}

// The bonding driver sets the MAC address of a member, and stops and starts it.
[[nodiscard]] bool can_be_member(const dataplane::DeviceString& device);

}  // namespace posthaste::controlplane
