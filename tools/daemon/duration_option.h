// SPDX-License-Identifier: BSD-3-Clause
// Durations on the command line: a number of seconds, or a number with a unit.
#pragma once

#include <CLI/CLI.hpp>
#include <cmath>
#include <cstdlib>
#include <map>
#include <string>

namespace posthaste::link {

inline constexpr const char* kDurationHelp =
    "A DURATION is a number of seconds, or a number with one of the units ms, s, m, h and d.";

// For CLI::Option::transform(): checks the range, and converts the value to seconds.
// CLI::AsNumberWithUnit would round to six digits, and its errors do not show the expected form.
inline CLI::Validator as_seconds(int min_s, int max_s) {
    const auto convert = [=](std::string& text) -> std::string {
        const std::map<std::string, double> units = {
            {"", 1}, {"ms", 1e-3}, {"s", 1}, {"m", 60}, {"min", 60}, {"h", 3'600}, {"d", 86'400}};
        char* end = nullptr;
        const double number = std::strtod(text.c_str(), &end);
        const auto unit = units.find(CLI::detail::trim_copy(end));
        if (unit == units.end() || (end == text.c_str() && !text.empty()) || std::isnan(number)) {
            return "'" + text +
                   "' is not a duration; give a number of seconds, or a number with one of the "
                   "units ms, s, m, h and d, as in 90s";
        }
        const double seconds = number * unit->second;
        if (seconds < min_s || seconds > max_s) {
            return "'" + text + "' is too " + (seconds < min_s ? "short" : "long") + "; give " +
                   std::to_string(min_s) + " to " + std::to_string(max_s) + " seconds";
        }
        if (!unit->first.empty()) {
            text = std::to_string(seconds);
        }
        return "";
    };
    return {convert, ""};
}

}  // namespace posthaste::link
