// SPDX-License-Identifier: BSD-3-Clause
// Reports what a port's driver actually does, which may differ from what the router requested.
#pragma once

#include "controlplane/core/module.h"
#include "controlplane/ports/port_slot.h"

namespace posthaste::controlplane {

// Adds rx_burst_mode and tx_burst_mode to a row of `show ports`.
void report_burst_modes(const PortSlot& slot, Json& port);

// Adds link_mismatches: a description for each device whose speed or FEC is not as configured.
void report_link_mismatches(const PortSlot& slot, Json& port);

// Logs the settings in use if the driver refused the first ones.
void log_lowered_limits(const PortSlot& slot);

}  // namespace posthaste::controlplane
