// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/text.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <format>

#include "routing/base/characters.h"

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

std::string escaped_bytes(std::string_view bytes, std::uint32_t /*point*/) {
    std::string text;
    for (const char byte : bytes) {
        text += std::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
    return text;
}

std::string escaped_for_json(std::string_view /*bytes*/, std::uint32_t point) {
    return std::format("\\u{:04x}", point);
}

std::string number_cell(std::string_view key, const Json& value) {
    if (value.is_number_float()) {
        return std::format("{:.1f}", value.get<double>());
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
    const bool has_phrases = std::ranges::any_of(list, [](const Json& item) {
        return item.is_string() && item.get_ref<const std::string&>().contains(' ');
    });
    std::string text;
    for (const Json& item : list) {
        text += text.empty() ? "" : has_phrases ? "; " : " ";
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
        return std::format("{} ms", ms);
    }
    if (seconds < 60) {
        return std::format("{}.{} s", seconds, ms % 1'000 / 100);
    }
    const std::uint64_t minutes = seconds / 60;
    if (minutes < 60) {
        return std::format("{} min {:02} s", minutes, seconds % 60);
    }
    const std::uint64_t hours = minutes / 60;
    if (hours < 24) {
        return std::format("{} h {:02} min", hours, minutes % 60);
    }
    return std::format("{} d {:02} h", hours / 24, hours % 24);
}

std::string utc(std::uint64_t ms) {
    return std::format("{:%FT%T}Z", std::chrono::sys_days{} + std::chrono::milliseconds(ms));
}

std::string size(std::uint64_t bytes) {
    constexpr std::array units = {"KiB", "MiB", "GiB", "TiB", "PiB"};
    if (bytes < 1'024) {
        return std::format("{} B", bytes);
    }
    double scaled = static_cast<double>(bytes) / 1'024;
    std::size_t unit = 0;
    while (scaled >= 1'024 && unit + 1 < units.size()) {
        scaled /= 1'024;
        ++unit;
    }
    return std::format("{:.1f} {}", scaled, units[unit]);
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
