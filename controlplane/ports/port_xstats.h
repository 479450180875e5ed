// SPDX-License-Identifier: BSD-3-Clause
// The drivers' extended statistics (xstats), for `show ports` and the metrics.
#pragma once

#include <vector>

#include "controlplane/core/module_interface.h"
#include "controlplane/ports/port_slot.h"
#include "dataplane/ports/xstats.h"

namespace posthaste::controlplane {

// Of the port's device, or of each bond member. Empty for a port that uses its parent's device.
// Starts the next reading of NICs; see Port::xstats().
std::vector<dataplane::Xstats> poll_xstats(const PortSlot& slot);

// The counters that have increased since `cleared`, an earlier result of poll_xstats() or empty.
[[nodiscard]] Json xstats_rows(const PortSlot& slot, const std::vector<dataplane::Xstats>& cleared);

// Includes counters that are zero, so that a scraper sees their first increase.
void report_xstats(const PortSlot& slot, Json& snapshot);

}  // namespace posthaste::controlplane
