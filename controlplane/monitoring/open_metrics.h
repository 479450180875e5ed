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

// Appends the lines of one metric from this row on, until `out` has `bytes_max` bytes or more.
// Returns the next row; 0: the metric is complete.
[[nodiscard]] std::size_t append_open_metrics(const Metric& metric,
                                              const Json& snapshot,
                                              std::size_t first_row,
                                              std::size_t bytes_max,
                                              std::string& out);

[[nodiscard]] std::string to_open_metrics(std::span<const Metric> table, const Json& snapshot);
[[nodiscard]] std::string to_prometheus_text(std::span<const Metric> table, const Json& snapshot);

// [{name: as in queries, type, labels: [names], help}]
[[nodiscard]] Json describe_metrics(std::span<const Metric> table);

}  // namespace posthaste::controlplane
