// SPDX-License-Identifier: BSD-3-Clause
// The results of a benchmark: rows with costs, and ratios with their goals. Printed as a table or
// as JSON.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace posthaste::tools {

[[nodiscard]] double median(std::vector<double> values);  // at least one

using Interval = std::pair<double, double>;

// The distribution-free 95% confidence interval of the median. Fewer than six values have none.
[[nodiscard]] std::optional<Interval> median_interval(std::vector<double> values);

struct Row {
    std::string key;
    std::string title;
    std::vector<double> ns;             // cost of one unit, for each repetition
    std::optional<double> fast_path{};  // its share of the frames, in rows of a router
    // The cost of the row that it alternated with, times their median ratio.
    std::optional<double> paired_ns{};

    [[nodiscard]] double cost() const { return paired_ns.value_or(median(ns)); }

    [[nodiscard]] double millions_per_s() const { return 1e3 / cost(); }
};

// One for each repetition. Noise that affects both values cancels out.
[[nodiscard]] std::vector<double> paired_ratios(const Row& upper, const Row& lower);
[[nodiscard]] double median_ratio(const Row& upper, const Row& lower);

struct Ratio {
    std::string key;
    std::string title;
    double value = 0;
    double goal = 0;       // 0: none
    bool at_most = false;  // the goal is a maximum; otherwise a minimum
    std::optional<Interval> interval{};
    double denominator_ns = 0;  // 0: not a ratio of times

    // A copy with the median of the samples as its value, and with that median's interval.
    [[nodiscard]] Ratio with_samples(const std::vector<double>& samples) const;

    [[nodiscard]] bool reached() const { return at_most ? value <= goal : value >= goal; }
};

struct Report {
    std::string heading;
    std::string unit = "frame";  // what one cost refers to
    nlohmann::ordered_json options;
    std::vector<Row> rows;
    std::vector<Ratio> ratios;
    std::vector<std::string> notes;
    nlohmann::ordered_json more = nlohmann::ordered_json::object();  // top-level keys
    std::string details{};  // lines after the ratios, in the table only

    [[nodiscard]] const Row* row(const std::string& key) const;
};

[[nodiscard]] std::string table_of(const Report& report);
[[nodiscard]] std::string json_of(const Report& report);

}  // namespace posthaste::tools
