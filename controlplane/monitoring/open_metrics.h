// SPDX-License-Identifier: BSD-3-Clause
// Writes metrics in the text format of OpenMetrics 1.0. Pure.
#pragma once

#include <span>
#include <string>

#include "controlplane/command/protocol.h"
#include "controlplane/core/metric.h"

namespace posthaste::controlplane {

[[nodiscard]] std::string to_open_metrics(std::span<const Metric> table, const Json& snapshot);

// [{name: as in queries, type, labels: [names], help}]
[[nodiscard]] Json describe_metrics(std::span<const Metric> table);

}  // namespace posthaste::controlplane
