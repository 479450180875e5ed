// SPDX-License-Identifier: BSD-3-Clause
// A row of a table of metrics. OpenMetrics, `show metrics` and the manual page are made from them.
//
// A row says where its values are in the snapshot, the JSON object that Module::report() fills.
// Labels are names of the configuration, of cluster members or of the router's own lists, never
// those of agents. Capability names are capped, so the number of series is bounded.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace posthaste::controlplane {

enum class MetricType : std::uint8_t { counter, gauge, histogram };

inline constexpr MetricType kCounter = MetricType::counter;
inline constexpr MetricType kGauge = MetricType::gauge;

// A part of the snapshot: one object, or an array with an object for each series. A metric whose
// part is missing has no series.
struct MetricSource {
    std::string_view pointer;         // JSON pointer
    std::string_view label{};         // of arrays: tells their objects apart
    std::string_view key{};           // of the label's value in each object
    std::string_view second_label{};  // if one is not enough; also the key of its value
};

// Values of the whole router. Several modules write them.
inline constexpr MetricSource kOfRouter{"/router"};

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

// Metrics that are printed together. The groups of all modules are printed by rising `rank`.
struct MetricGroup {
    unsigned rank = 0;
    std::span<const Metric> metrics;
};

}  // namespace posthaste::controlplane
