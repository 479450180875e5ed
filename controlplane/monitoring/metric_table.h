// SPDX-License-Identifier: BSD-3-Clause
// The table of all metrics. OpenMetrics, `show metrics` and the manual page are made from it.
//
// A row says where its values are in the snapshot, the JSON object of Operations::snapshot().
// Labels are names of the configuration, of cluster members or of the router's own lists, never
// those of agents. So the number of series does not depend on agents.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "controlplane/command/protocol.h"

namespace posthaste::controlplane {

enum class MetricType : std::uint8_t { counter, gauge, histogram };

// A part of the snapshot: one object, or an array with an object for each series. A metric whose
// part is missing has no series.
struct MetricSource {
    std::string_view pointer;  // JSON pointer
    std::string_view label{};  // of arrays: tells their objects apart
    std::string_view key{};    // of the label's value in each object
};

struct Metric {
    std::string_view name;  // without "posthaste_" and "_total"
    MetricType type;
    MetricSource source;
    // Of the value in each object: a number or a boolean. A histogram is {buckets: [[upper bound,
    // count up to it]], count, sum}.
    std::string_view key;
    std::string_view help;
    // If set, the value is an object with a number for each value of this label.
    std::string_view label{};
};

[[nodiscard]] std::span<const Metric> metrics() noexcept;

}  // namespace posthaste::controlplane
