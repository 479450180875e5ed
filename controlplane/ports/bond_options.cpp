// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/bond_options.h"

#include <algorithm>

#include "controlplane/config/config_values.h"
#include "controlplane/config/port_devices.h"

namespace posthaste::controlplane {

std::optional<dataplane::BondOptions> bond_options(const PortConfig& port) {
    using dataplane::BondHash;
    dataplane::BondOptions options;
    options.members = devices_of(port);
    const bool are_members = std::ranges::all_of(options.members, [](const std::string& member) {
        return can_be_member(dataplane::DeviceString(member));
    });
    if (bond_mode_of(port) == BondMode::none || !are_members) {
        return std::nullopt;
    }
    options.settings.lacp = is_lacp(port);
    options.settings.fast_rate = port.lacp_rate == LacpRate::fast;
    if (!port.device.empty()) {
        // The driver's own defaults.
        const dataplane::DeviceString device(port.device);
        const auto policy = device.value("xmit_policy");
        options.settings.fast_rate = false;
        options.settings.hash = policy == "l34"   ? BondHash::addresses_and_ports
                                : policy == "l23" ? BondHash::macs_and_addresses
                                                  : BondHash::macs;
        options.preferred = device.value("primary").value_or("");
        options.mac = routing::Mac::from_text(device.value("mac").value_or(""));
    }
    return options;
}

std::string device_text(const PortConfig& port) {
    return port.members.empty() ? port.device : write_value(port.members);
}

}  // namespace posthaste::controlplane
