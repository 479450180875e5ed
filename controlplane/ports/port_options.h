// SPDX-License-Identifier: BSD-3-Clause
// The options of a Port, from a configuration.
#pragma once

#include <vector>

#include "controlplane/config/config.h"
#include "dataplane/ports/port.h"

namespace posthaste::controlplane {

[[nodiscard]] dataplane::PortOptions port_options(const Config& config,
                                                  const PortConfig& port,
                                                  rte_mempool* pool);

// Multicast MAC addresses that a port receives.
[[nodiscard]] std::vector<routing::Mac> multicast_groups(const PortConfig& port);

}  // namespace posthaste::controlplane
