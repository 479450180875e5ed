// SPDX-License-Identifier: BSD-3-Clause
// Distributes receive queues over workers. Pure functions of the configuration.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// The worker that polls this queue: queue q belongs to worker q mod n of the n workers of the
// port.
[[nodiscard]] unsigned owner_of(const PortConfig& port, std::uint16_t queue, unsigned workers);

// A port with fewer queues than workers keeps only the workers that have the fewest queues of other
// ports, so that the ports do not all begin at the same worker.
void spread_queues(Config& config);

// A sentence for the operator that lists workers without any queue; empty: there are none.
[[nodiscard]] std::string workers_without_queue(const Config& config);

}  // namespace posthaste::controlplane
