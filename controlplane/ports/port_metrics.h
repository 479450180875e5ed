// SPDX-License-Identifier: BSD-3-Clause
// The metrics and health checks of ports. PortCommands::report() has their values.
#pragma once

#include <array>

#include "controlplane/core/module_interface.h"

namespace posthaste::controlplane {

extern const std::array<MetricGroup, 1> kPortMetricGroups;
extern const std::array<FindingKind, 9> kPortFindings;

void judge_ports(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
