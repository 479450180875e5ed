// SPDX-License-Identifier: BSD-3-Clause
// Writes metrics in the text formats of OpenMetrics 1.0 and of Prometheus 0.0.4. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "controlplane/command/protocol.h"
#include "controlplane/core/metric.h"

namespace posthaste::controlplane {

inline constexpr std::string_view kOpenMetricsEnd = "# EOF\n";

// The lines of one metric. to_open_metrics() has those of all, and then kOpenMetricsEnd.
[[nodiscard]] std::string open_metrics_family(const Metric& metric, const Json& snapshot);

[[nodiscard]] std::string to_open_metrics(std::span<const Metric> table, const Json& snapshot);
[[nodiscard]] std::string to_prometheus_text(std::span<const Metric> table, const Json& snapshot);

// [{name: as in queries, type, labels: [names], help}]
[[nodiscard]] Json describe_metrics(std::span<const Metric> table);

}  // namespace posthaste::controlplane
