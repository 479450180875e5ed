// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/system_text.h"

#include <sched.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <format>
#include <fstream>
#include <ranges>
#include <sstream>

#include "controlplane/config/joined.h"
#include "routing/base/text.h"

namespace posthaste::tools::doctor {

std::string file_text(const fs::path& file) {
    std::ostringstream text;
    text << std::ifstream(file).rdbuf();
    return std::string(routing::strip(text.view(), " \n"));
}

std::string link_name(const fs::path& link) {
    std::error_code error;
    return fs::read_symlink(link, error).filename();
}

Words names_in(const fs::path& folder) {
    Words names;
    std::error_code error;
    for (fs::directory_iterator at(folder, error), end; at != end; at.increment(error)) {
        names.push_back(at->path().filename());
    }
    std::ranges::sort(names);
    return names;
}

bool is_present(const fs::path& path) {
    std::error_code error;
    return fs::exists(path, error);
}

Words split(std::string_view text, std::string_view separators) {
    Words words;
    for (std::size_t start = text.find_first_not_of(separators); start < text.size();) {
        const std::size_t end = text.find_first_of(separators, start);
        words.emplace_back(text.substr(start, end - start));
        start = text.find_first_not_of(separators, end);
    }
    return words;
}

std::string join(const Words& words, std::string_view separator) {
    return controlplane::joined(words | std::views::drop_while(std::ranges::empty), separator);
}

bool has(const Words& words, std::string_view word) {
    return std::ranges::find(words, word) != words.end();
}

std::optional<unsigned> number_of(std::string_view text) {
    text = routing::strip(text);
    const bool is_hex = text.starts_with("0x");
    const char* const end = text.data() + text.size();
    unsigned number = 0;
    const auto read =
        std::from_chars(text.data() + (is_hex ? 2 : 0), end, number, is_hex ? 16 : 10);
    return read.ec == std::errc{} && read.ptr == end ? std::optional(number) : std::nullopt;
}

std::vector<unsigned> cores_of(std::string_view text) {
    std::vector<unsigned> cores;
    for (const std::string& item : split(text, ",")) {
        const std::size_t dash = item.find('-');
        const auto first = number_of(item.substr(0, dash));
        const auto last = dash == std::string::npos ? first : number_of(item.substr(dash + 1));
        if (!first || !last || *last < *first) {
            return {};
        }
        for (unsigned core = *first; core <= *last && core < CPU_SETSIZE; ++core) {
            cores.push_back(core);
        }
    }
    return cores;
}

std::string core_list(const std::set<unsigned>& cores) {
    return ordered_core_list({cores.begin(), cores.end()});
}

std::string ordered_core_list(const std::vector<unsigned>& cores) {
    return controlplane::joined(cores, ",", [](unsigned core) { return std::to_string(core); });
}

std::string shell_word(std::string_view text) {
    const auto is_plain = [](unsigned char c) {
        return (c < 0x80 && std::isalnum(c) != 0) ||
               std::string_view("_-./:").find(static_cast<char>(c)) != std::string_view::npos;
    };
    const auto is_quotable = [](unsigned char c) {
        return c >= ' ' && c <= '~' && c != '\'' && c != '\\';
    };
    if (!text.empty() && std::ranges::all_of(text, is_plain)) {
        return std::string(text);
    }
    std::string word = std::ranges::all_of(text, is_quotable) ? "'" : "$'";
    for (const unsigned char c : text) {
        if (is_quotable(c)) {
            word += static_cast<char>(c);
        } else {
            word += std::format("\\x{:02x}", c);
        }
    }
    return word + "'";
}

}  // namespace posthaste::tools::doctor
