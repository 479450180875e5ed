// SPDX-License-Identifier: BSD-3-Clause
// The options of a Bond, from a configuration.
#pragma once

#include <optional>
#include <string>

#include "controlplane/config/config.h"
#include "dataplane/bonds/bond.h"

namespace posthaste::controlplane {

// For the keys of a bond, and for a net_bonding device of mode 1 or 4. nullopt: the port has one
// device. That may be a net_bonding device, too, if a Bond cannot have its mode or its members.
[[nodiscard]] std::optional<dataplane::BondOptions> bond_options(const PortConfig& port);

// The device or the members of a port, for people.
[[nodiscard]] std::string device_text(const PortConfig& port);

}  // namespace posthaste::controlplane
