// SPDX-License-Identifier: BSD-3-Clause
// The PCI cards of a port.
#pragma once

#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane {

// Their addresses as the kernel writes them: the port's own card, or the members of its bond.
[[nodiscard]] inline std::vector<std::string> cards_of(const PortConfig& port) {
    const dataplane::DeviceString device(port.device);
    std::vector<std::string> cards = device.pci() ? std::vector{device.name()} : device.pci_parts();
    for (const std::string& text : port.members) {
        if (const dataplane::DeviceString member(text); member.pci()) {
            cards.push_back(member.name());
        }
    }
    return cards;
}

// False for a port that uses the device of another port.
[[nodiscard]] inline bool has_devices(const PortConfig& port) {
    return port.parent.empty();
}

// The key of [port] that names its devices.
[[nodiscard]] inline const char* device_key(const PortConfig& port) {
    return port.device.empty() ? "members" : "device";
}

}  // namespace posthaste::controlplane
