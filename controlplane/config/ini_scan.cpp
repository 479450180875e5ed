// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/ini_scan.h"

#include <algorithm>
#include <unordered_map>

#include "controlplane/config/config.h"
#include "controlplane/config/saved_text.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

bool is_word(std::string_view text, std::string_view others) {
    return !text.empty() && std::all_of(text.begin(), text.end(), [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               others.find(c) != std::string_view::npos;
    });
}

bool is_section_name(std::string_view name) {
    const std::size_t blank = name.find(' ');
    if (blank == std::string_view::npos) {
        return is_word(name, "_-");
    }
    return is_word(name.substr(0, blank), "_-") && is_word(name.substr(blank + 1), "_-");
}

// Part of an invalid line, quoted for a message.
std::string quoted(std::string_view text) {
    constexpr std::size_t kShown = 60;
    std::string result = "'";
    for (const char c : text.substr(0, kShown)) {
        result += static_cast<unsigned char>(c) < 0x20 || c == 0x7f ? '?' : c;
    }
    return result + (text.size() > kShown ? "...'" : "'");
}

class Scanner {
  public:
    explicit Scanner(std::string_view text) : text_(text) {}

    IniScan run() {
        for (std::string_view rest = text_; !rest.empty();) {
            ++line_;
            offset_ = text_.size() - rest.size();
            scan_line(take_line(rest));
        }
        return std::move(scan_);
    }

  private:
    void fail(std::string text) {
        if (scan_.errors.size() >= kConfigErrorsMax) {
            ++scan_.errors_left_out;
            return;
        }
        const std::string section =
            scan_.sections.empty() || !is_section_name(scan_.sections.back().name)
                ? ""
                : std::string(scan_.sections.back().name);
        scan_.errors.push_back({line_, section, std::move(text)});
    }

    void scan_line(std::string_view raw) {
        if (raw.size() > kConfigLineBytesMax) {
            fail("line of " + std::to_string(raw.size()) + " bytes; allowed: at most " +
                 std::to_string(kConfigLineBytesMax));
            return;
        }
        for (const char c : raw) {
            const auto byte = static_cast<unsigned char>(c);
            if ((byte < 0x20 && c != '\t') || byte == 0x7f) {
                fail("not printable UTF-8: control character " + std::to_string(byte) +
                     "; allowed: printable text, saved as UTF-8");
                return;
            }
        }
        const std::string_view line = routing::strip(raw);
        if (line.empty()) {
            return;
        }
        if (line.back() == '\\') {
            fail("the line ends with a backslash; allowed: each setting on one line");
        } else if (line.front() == '[') {
            scan_section(line);
        } else if (line.front() != '#' && line.front() != ';') {
            scan_entry(line);
        }
    }

    void scan_section(std::string_view line) {
        const std::size_t end = std::min(line.find(']'), line.size());
        const std::string_view name = line.substr(1, end - 1);
        if (end == line.size()) {
            fail("section " + quoted(line) + " is not closed; allowed: [NAME]");
        } else if (end + 1 != line.size()) {
            fail("text after section " + quoted(line.substr(0, end + 1)) +
                 "; allowed: comments on their own line");
        } else if (!is_section_name(name)) {
            fail("invalid section name " + quoted(name) +
                 "; allowed: [WORD] or [WORD NAME], made of letters, digits, '_' and '-', with one "
                 "space between");
        }
        // An invalid header begins a section too: the lines after it do not belong to the
        // section before.
        const auto [first, added] = seen_sections_.emplace(lower_case(name), line_);
        scan_.sections.push_back({line_, name, offset_, scan_.entries.size(), 0});
        seen_keys_.clear();
        if (!added) {
            fail("duplicate section, first in line " + std::to_string(first->second) +
                 "; allowed: each section once (names are case-insensitive)");
        }
    }

    void scan_entry(std::string_view line) {
        const std::size_t equals = line.find('=');
        if (equals == std::string_view::npos) {
            fail("no '=' in " + quoted(line) + "; allowed: KEY = VALUE");
            return;
        }
        const std::string_view key = routing::strip(line.substr(0, equals));
        if (!is_word(key, "_")) {
            fail("invalid key " + quoted(key) + "; allowed: letters, digits and '_'");
            return;
        }
        if (scan_.sections.empty()) {
            fail("key " + quoted(key) +
                 " before the first section; allowed: keys after a [SECTION] line");
            return;
        }
        if (seen_keys_.size() > kConfigKeysMax) {
            return;  // reported below
        }
        const auto [first, added] = seen_keys_.emplace(lower_case(key), line_);
        if (seen_keys_.size() > kConfigKeysMax) {
            fail("more than " + std::to_string(kConfigKeysMax) + " keys in the section");
            return;
        }
        if (!added) {
            fail(std::string(key) + ": duplicate key, first in line " +
                 std::to_string(first->second) + "; allowed: each key once per section");
            return;
        }
        scan_value(key, routing::strip(line.substr(equals + 1)));
    }

    void scan_value(std::string_view key, std::string_view value) {
        const std::string name(key);
        if (value.empty()) {
            fail(name + ": no value; allowed: a value, or no line for this key (its default)");
            return;
        }
        const char quote = value.front();
        if (quote == '"' || quote == '\'') {
            const std::size_t end = value.find(quote, 1);
            if (end == std::string_view::npos) {
                fail(name + ": unclosed quote in " + quoted(value) +
                     "; allowed: quotes around the whole value");
                return;
            }
            if (end + 1 != value.size()) {
                fail(name + ": text after the closing quote: " + quoted(value.substr(end + 1)) +
                     "; allowed: comments on their own line");
                return;
            }
            value = value.substr(1, end - 1);
            if (routing::strip(value).empty()) {
                fail(name +
                     ": empty value; allowed: a value, or no line for this key (its default)");
                return;
            }
        } else if (value.find_first_of(";#") != std::string_view::npos) {
            fail(name + ": unquoted ';' or '#' in " + quoted(value) +
                 "; allowed: quotes around the whole value, and comments on their own line");
            return;
        } else if (value.find_first_of("\"'") != std::string_view::npos) {
            fail(name + ": quote inside " + quoted(value) +
                 "; allowed: quotes around the whole value");
            return;
        }
        scan_.entries.push_back({line_, key, value});
        ++scan_.sections.back().entries;
    }

    std::string_view text_;
    int line_ = 0;
    std::size_t offset_ = 0;
    std::unordered_map<std::string, int> seen_sections_;  // name in lower case, line
    std::unordered_map<std::string, int> seen_keys_;      // of the last section
    IniScan scan_;
};

}  // namespace

IniScan scan_ini(std::string_view text) {
    return Scanner(text).run();
}

}  // namespace posthaste::controlplane
