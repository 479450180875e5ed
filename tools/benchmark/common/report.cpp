// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/common/report.h"

#include <algorithm>
#include <cmath>
#include <format>
#include <utility>

#include "tools/benchmark/common/machine.h"

namespace posthaste::tools {

namespace {

using Json = nlohmann::ordered_json;

std::string machine_line() {
    const Machine machine = this_machine();
    return machine.processor + ", " + std::to_string(machine.processors) + " processors, Linux " +
           machine.release;
}

Interval range_of(const Row& row) {
    const auto [low, high] = std::ranges::minmax(row.ns);
    return {std::min(low, row.cost()), std::max(high, row.cost())};
}

std::string line_of(const Row& row, const std::string& unit) {
    const auto [low, high] = range_of(row);
    const std::string line =
        std::format("  {0:34} {1:8.2f} ns/{2} {3:8.2f} M{2}s/s   ({4:.2f} to {5:.2f} ns)",
                    row.title,
                    row.cost(),
                    unit,
                    row.millions_per_s(),
                    low,
                    high);
    return row.fast_path ? std::format("{}  fast path {:.0f} %\n", line, 100 * *row.fast_path)
                         : line + "\n";
}

std::string line_of(const Ratio& ratio) {
    std::string line = std::format("  {:58} {:6.2f}", ratio.title, ratio.value);
    if (const double ns = ratio.denominator_ns; ns != 0) {
        line += std::format(" = {:.1f} / {:.1f} ns", ratio.value * ns, ns);
    }
    if (ratio.interval) {
        const auto [low, high] = *ratio.interval;
        line += std::format("  (95% CI {:.2f} to {:.2f})", low, high);
    }
    if (ratio.goal != 0) {
        line += std::format("  goal: at {} {:.2f}{}",
                            ratio.at_most ? "most" : "least",
                            ratio.goal,
                            ratio.reached() ? "" : "  (missed)");
    }
    return line + "\n";
}

// Prints as many digits as a comparison needs.
double rounded(double value) {
    return std::round(value * 1'000) / 1'000;
}

}  // namespace

double median(std::vector<double> values) {
    std::ranges::sort(values);
    return values[values.size() / 2];
}

std::optional<Interval> median_interval(std::vector<double> values) {
    // The number of values below the true median is binomial.
    const auto count = static_cast<double>(values.size());
    double log_probability = -count * std::log(2.0);
    std::size_t rank = 0;
    for (double tail = std::exp(log_probability); tail <= 0.025;) {
        const auto below = static_cast<double>(++rank);
        log_probability += std::log((count - below + 1) / below);
        tail += std::exp(log_probability);
    }
    if (rank == 0) {
        return std::nullopt;
    }
    std::ranges::sort(values);
    return Interval{values[rank - 1], values[values.size() - rank]};
}

std::vector<double> paired_ratios(const Row& upper, const Row& lower) {
    std::vector<double> ratios;
    for (std::size_t i = 0; i < upper.ns.size() && i < lower.ns.size(); ++i) {
        ratios.push_back(upper.ns[i] / lower.ns[i]);
    }
    return ratios;
}

double median_ratio(const Row& upper, const Row& lower) {
    return median(paired_ratios(upper, lower));
}

Ratio Ratio::with_samples(const std::vector<double>& samples) const {
    Ratio ratio = *this;
    ratio.value = median(samples);
    ratio.interval = median_interval(samples);
    return ratio;
}

const Row* Report::row(const std::string& key) const {
    const auto at = std::ranges::find(rows, key, &Row::key);
    return at == rows.end() ? nullptr : &*at;
}

std::string table_of(const Report& report) {
    std::string text = report.heading + "\n" + machine_line() + "\n";
    for (const Row& row : report.rows) {
        text += line_of(row, report.unit);
    }
    if (!report.ratios.empty()) {
        text += "ratios\n";
    }
    for (const Ratio& ratio : report.ratios) {
        text += line_of(ratio);
    }
    text += report.details;
    for (const std::string& note : report.notes) {
        text += note + "\n";
    }
    return text;
}

std::string json_of(const Report& report) {
    const Machine machine = this_machine();
    Json made;
    made["options"] = report.options;
    made["machine"] = {{"processor", machine.processor},
                       {"processors", machine.processors},
                       {"kernel", machine.release}};
    made["rows"] = Json::object();
    for (const Row& row : report.rows) {
        const auto [low, high] = range_of(row);
        made["rows"][row.key] = {{"ns_per_" + report.unit, rounded(row.cost())},
                                 {"m" + report.unit + "s_per_s", rounded(row.millions_per_s())},
                                 {"ns_least", rounded(low)},
                                 {"ns_most", rounded(high)}};
        if (row.fast_path) {
            made["rows"][row.key]["fast_path"] = rounded(*row.fast_path);
        }
    }
    made["ratios"] = Json::object();
    for (const Ratio& ratio : report.ratios) {
        Json& json = made["ratios"][ratio.key];
        json = {{"value", rounded(ratio.value)}};
        if (ratio.interval) {
            json["ci95"] = {rounded(ratio.interval->first), rounded(ratio.interval->second)};
        }
        if (ratio.denominator_ns != 0) {
            json["numerator_ns"] = rounded(ratio.value * ratio.denominator_ns);
            json["denominator_ns"] = rounded(ratio.denominator_ns);
        }
        if (ratio.goal != 0) {
            json["goal"] = ratio.goal;
            json["goal_is"] = ratio.at_most ? "at most" : "at least";
            json["reached"] = ratio.reached();
        }
    }
    made["notes"] = report.notes;
    for (const auto& [key, value] : report.more.items()) {
        made[key] = value;
    }
    return made.dump(2) + "\n";
}

}  // namespace posthaste::tools
