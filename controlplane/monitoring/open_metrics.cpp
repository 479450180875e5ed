// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/open_metrics.h"

#include <array>

namespace posthaste::controlplane {

namespace {

std::string type_name(const Metric& metric) {
    constexpr std::array<const char*, 3> kTypes = {"counter", "gauge", "histogram"};
    return kTypes[static_cast<std::size_t>(metric.type)];
}

std::string family_name(const Metric& metric) {
    return "posthaste_" + std::string(metric.name);
}

std::string sample_name(const Metric& metric) {
    return family_name(metric) + (metric.type == MetricType::counter ? "_total" : "");
}

// Names of cluster members come from the network. Invalid UTF-8 would spoil the whole scrape, so
// only ASCII is passed on.
std::string with_label(std::string labels, std::string_view name, const Json& value) {
    labels.append(labels.empty() ? "" : ",").append(name).append("=\"");
    for (const char c : value.is_string() ? value.get<std::string>() : value.dump()) {
        if (c == '"' || c == '\\') {
            labels += '\\';
        }
        labels += c >= ' ' && c <= '~' ? c : '?';
    }
    return labels + '"';
}

void add_sample(const std::string& name,
                const std::string& labels,
                const Json& value,
                std::string& out) {
    out += labels.empty() ? name : name + '{' + labels + '}';
    out +=
        ' ' + (value.is_boolean() ? std::to_string(int{value.get<bool>()}) : value.dump()) + '\n';
}

void add_series(const Metric& metric,
                const std::string& labels,
                const Json& row,
                std::string& out) {
    const std::string name = sample_name(metric);
    const Json& value = row.at(std::string(metric.key));
    if (metric.type == MetricType::histogram) {
        for (const Json& bucket : value.at("buckets")) {
            add_sample(name + "_bucket", with_label(labels, "le", bucket[0]), bucket[1], out);
        }
        add_sample(name + "_bucket", with_label(labels, "le", "+Inf"), value.at("count"), out);
        add_sample(name + "_count", labels, value.at("count"), out);
        add_sample(name + "_sum", labels, value.at("sum"), out);
    } else if (metric.label.empty()) {
        add_sample(name, labels, value, out);
    } else {
        for (const auto& [key, number] : value.items()) {
            add_sample(name, with_label(labels, metric.label, key), number, out);
        }
    }
}

// The two formats differ in the name under which they describe a counter.
std::size_t add_family(const Metric& metric,
                       const std::string& described_name,
                       const Json& snapshot,
                       std::size_t first_row,
                       std::size_t bytes_max,
                       std::string& out) {
    const MetricSource& source = metric.source;
    const Json::json_pointer pointer{std::string(source.pointer)};
    if (!snapshot.contains(pointer)) {
        return 0;
    }
    if (first_row == 0) {
        out += "# TYPE " + described_name + ' ' + type_name(metric) + '\n';
        out += "# HELP " + described_name + ' ' + std::string(metric.help) + '\n';
    }
    const Json& part = snapshot.at(pointer);
    if (source.label.empty()) {
        add_series(metric, {}, part, out);
        return 0;
    }
    for (std::size_t at = first_row; at < part.size(); ++at) {
        if (at > first_row && out.size() >= bytes_max) {
            return at;
        }
        const Json& row = part.at(at);
        std::string labels = with_label({}, source.label, row.at(std::string(source.key)));
        if (const std::string second(source.second_label); !second.empty()) {
            labels = with_label(labels, second, row.at(second));
        }
        add_series(metric, labels, row, out);
    }
    return 0;
}

std::string families_text(std::span<const Metric> table,
                          const Json& snapshot,
                          std::string (*described_name)(const Metric&)) {
    std::string out;
    for (const Metric& metric : table) {
        add_family(metric, described_name(metric), snapshot, 0, SIZE_MAX, out);
    }
    return out;
}

}  // namespace

std::string to_open_metrics(std::span<const Metric> table, const Json& snapshot) {
    return families_text(table, snapshot, family_name).append(kOpenMetricsEnd);
}

std::size_t append_open_metrics(const Metric& metric,
                                const Json& snapshot,
                                std::size_t first_row,
                                std::size_t bytes_max,
                                std::string& out) {
    return add_family(metric, family_name(metric), snapshot, first_row, bytes_max, out);
}

std::string to_prometheus_text(std::span<const Metric> table, const Json& snapshot) {
    return families_text(table, snapshot, sample_name);
}

Json describe_metrics(std::span<const Metric> table) {
    Json rows = Json::array();
    for (const Metric& metric : table) {
        Json labels = Json::array();
        for (const std::string_view label :
             {metric.source.label, metric.source.second_label, metric.label}) {
            if (!label.empty()) {
                labels.push_back(label);
            }
        }
        rows.push_back({{"name", sample_name(metric)},
                        {"type", type_name(metric)},
                        {"labels", labels},
                        {"help", metric.help}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
