// SPDX-License-Identifier: BSD-3-Clause
// The results of a benchmark: rows with costs, and ratios with their goals. Printed as a table or
// as JSON.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

namespace posthaste::tools {

[[nodiscard]] double median(std::vector<double> values);  // at least one

struct Row {
    std::string key;
    std::string title;
    std::vector<double> ns;             // cost of one unit, for each repetition
    std::optional<double> fast_path{};  // its share of the frames, in rows of a router

    [[nodiscard]] double cost() const { return median(ns); }

    [[nodiscard]] double millions_per_s() const { return 1e3 / cost(); }
};

// The median of the ratios of each repetition. Noise that affects both values cancels out.
[[nodiscard]] double median_ratio(const Row& upper, const Row& lower);

struct Ratio {
    std::string key;
    std::string title;
    double value = 0;
    double goal = 0;       // 0: none
    bool at_most = false;  // the goal is a maximum; otherwise a minimum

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
