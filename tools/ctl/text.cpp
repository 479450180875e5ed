// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/text.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>

#include "routing/base/characters.h"
#include "routing/base/text.h"

namespace posthaste::tools {

namespace {

// Numbers that are identifiers, not quantities.
constexpr std::array<std::string_view, 10> kUngrouped = {
    "cpu",
    "index",
    "lcore",
    "mtu",
    "pid",
    "routing_table_version",
    "udp_port",
    "vlan",
    "wire_version",
    "worker",
};

constexpr std::string_view kMinutes = " min ";

std::string formatted(const char* format, double value) {
    std::array<char, 64> text;
    const int length = std::snprintf(text.data(), text.size(), format, value);
    return {text.data(), static_cast<std::size_t>(std::clamp(length, 0, 63))};
}

std::string two_digits(std::uint64_t number) {
    return (number < 10 ? "0" : "") + std::to_string(number);
}

std::string hex_byte(std::uint32_t byte) {
    return {routing::kHexDigits[(byte >> 4U) & 15U], routing::kHexDigits[byte & 15U]};
}

std::string escaped_bytes(std::string_view bytes, std::uint32_t /*point*/) {
    std::string text;
    for (const char byte : bytes) {
        text += "\\x" + hex_byte(static_cast<unsigned char>(byte));
    }
    return text;
}

std::string escaped_for_json(std::string_view /*bytes*/, std::uint32_t point) {
    return "\\u" + hex_byte(point >> 8U) + hex_byte(point);
}

std::string number_cell(std::string_view key, const Json& value) {
    if (value.is_number_float()) {
        return formatted("%.1f", value.get<double>());
    }
    if (std::ranges::find(kUngrouped, key) != kUngrouped.end()) {
        return value.dump();
    }
    if (!value.is_number_unsigned() && value.get<std::int64_t>() < 0) {
        return grouped(value.get<std::int64_t>());
    }
    const auto number = value.get<std::uint64_t>();
    if (key.ends_with("_ms")) {
        return duration(number);
    }
    return key.ends_with("bytes") ? size(number) : grouped(number);
}

std::string list_cell(std::string_view key, const Json& list) {
    std::string text;
    for (const Json& item : list) {
        text += text.empty() ? "" : " ";
        if (!item.is_object()) {
            text += cell(key, item);
            continue;
        }
        bool first = true;
        for (const auto& [name, value] : item.items()) {
            text += (first ? "" : ":") + cell(name, value);
            first = false;
        }
    }
    return text.empty() ? "-" : text;
}

}  // namespace

std::string printable(std::string_view text) {
    return routing::replace_unprintable(text, "", escaped_bytes);
}

std::string printable_lines(std::string_view text) {
    return routing::replace_unprintable(text, "\n\t", escaped_bytes);
}

std::string printable_json(const Json& value, int indent) {
    const std::string text = value.dump(indent, ' ', false, Json::error_handler_t::replace);
    return routing::replace_unprintable(text, "\n", escaped_for_json) + '\n';
}

std::string grouped(std::uint64_t number) {
    std::string text = std::to_string(number);
    for (std::size_t place = text.size(); place > 3; place -= 3) {
        text.insert(place - 3, 1, ',');
    }
    return text;
}

std::string grouped(std::int64_t number) {
    const auto magnitude = static_cast<std::uint64_t>(number);
    return number < 0 ? '-' + grouped(0 - magnitude) : grouped(magnitude);
}

std::string duration(std::uint64_t ms) {
    const std::uint64_t seconds = ms / 1'000;
    if (ms < 1'000) {
        return std::to_string(ms) + " ms";
    }
    if (seconds < 60) {
        return std::to_string(seconds) + '.' + std::to_string(ms % 1'000 / 100) + " s";
    }
    const std::uint64_t minutes = seconds / 60;
    if (minutes < 60) {
        return std::to_string(minutes).append(kMinutes) + two_digits(seconds % 60) + " s";
    }
    const std::uint64_t hours = minutes / 60;
    if (hours < 24) {
        return std::to_string(hours) + " h " + two_digits(minutes % 60) + " min";
    }
    return std::to_string(hours / 24) + " d " + two_digits(hours % 24) + " h";
}

std::string utc(std::uint64_t ms) {
    const auto seconds = static_cast<std::time_t>(ms / 1'000);
    std::tm parts{};
    std::array<char, 32> text{};
    if (::gmtime_r(&seconds, &parts) == nullptr ||
        std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts) == 0) {
        return std::to_string(ms) + " ms";
    }
    std::array<char, 8> fraction{};
    std::snprintf(fraction.data(), fraction.size(), ".%03uZ", static_cast<unsigned>(ms % 1'000));
    return std::string(text.data()) + fraction.data();
}

std::string size(std::uint64_t bytes) {
    constexpr std::array<const char*, 5> units = {
        "%.1f KiB", "%.1f MiB", "%.1f GiB", "%.1f TiB", "%.1f PiB"};
    if (bytes < 1'024) {
        return std::to_string(bytes) + " B";
    }
    double scaled = static_cast<double>(bytes) / 1'024;
    std::size_t unit = 0;
    while (scaled >= 1'024 && unit + 1 < units.size()) {
        scaled /= 1'024;
        ++unit;
    }
    return formatted(units[unit], scaled);
}

std::size_t width(std::string_view text) {
    return static_cast<std::size_t>(std::ranges::count_if(
        text, [](char c) { return (static_cast<unsigned char>(c) & 0xc0U) != 0x80U; }));
}

std::string cell(std::string_view key, const Json& value) {
    if (value.is_null()) {
        return "-";
    }
    if (value.is_boolean()) {
        return value.get<bool>() ? "yes" : "no";
    }
    if (value.is_number()) {
        return number_cell(key, value);
    }
    if (value.is_string()) {
        return printable(value.get_ref<const std::string&>());
    }
    return value.is_array() ? list_cell(key, value)
                            : printable(value.dump(-1, ' ', false, Json::error_handler_t::replace));
}

std::string title(std::string_view key) {
    std::string text(key.substr(0, key.ends_with("_ms") ? key.size() - 3 : key.size()));
    if (text.ends_with("_percent")) {
        text.replace(text.size() - 8, 8, " %");
    }
    std::ranges::replace(text, '_', ' ');
    return printable(text);
}

}  // namespace posthaste::tools
