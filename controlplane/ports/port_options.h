// SPDX-License-Identifier: BSD-3-Clause
// The options of a Port, from a configuration.
#pragma once

#include <vector>

#include "controlplane/config/config.h"
#include "dataplane/ports/port.h"

namespace posthaste::controlplane {

// They cover the further VLANs on the port's device, too.
[[nodiscard]] dataplane::PortOptions port_options(const Config& config,
                                                  const PortConfig& port,
                                                  rte_mempool* pool);

// Multicast MAC addresses that the device of a port receives, for all its VLANs.
[[nodiscard]] std::vector<routing::Mac> multicast_groups(const Config& config,
                                                         const PortConfig& owner);

}  // namespace posthaste::controlplane
