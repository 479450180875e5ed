// SPDX-License-Identifier: BSD-3-Clause
// The network interfaces of the kernel, in the network namespace of this process.
#pragma once

#include <string>
#include <vector>

#include "dataplane/ports/input_queues.h"
#include "tools/doctor/system_text.h"

namespace posthaste::tools::doctor {

struct Interface {
    std::string name;
    bool is_up = false;
    bool is_ethernet = true;
    bool is_loopback = false;
    bool has_default_route = false;
    bool has_connections = false;  // TCP, such as that of an operator's ssh
    Words addresses;               // ADDRESS/LENGTH; without link-local ones of IPv6
    Words uppers;                  // bonds, bridges and VLANs on top of it
    Words offloads;                // that are on and can be turned off, by the kernel's names
    dataplane::InterfaceQueues queues{};
};

// Needs no privileges. Sorted by name.
[[nodiscard]] std::vector<Interface> read_interfaces();

// Why the machine itself needs the interface: "eth0 has the default route". Empty if it does not.
[[nodiscard]] std::string kernel_use(const Interface& interface);

}  // namespace posthaste::tools::doctor
