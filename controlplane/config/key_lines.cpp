// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/key_lines.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "routing/base/text.h"

namespace posthaste::controlplane {

KeyLines::KeyLines(const std::string& path) {
    std::error_code error;
    if (!std::filesystem::is_regular_file(path, error)) {
        return;  // a pipe has been read, and would be waited for
    }
    std::ifstream file(path, std::ios::binary);
    text_.assign(std::istreambuf_iterator<char>(file), {});
    scan_ = scan_ini(routing::without_byte_order_mark(text_));
}

int KeyLines::line_of(std::string_view section, std::string_view key) const {
    const auto found = std::ranges::find(scan_.sections, section, &IniSection::name);
    if (found == scan_.sections.end()) {
        return 0;
    }
    for (std::size_t i = found->entry; i < found->entry + found->entries; ++i) {
        if (scan_.entries[i].key == key) {
            return scan_.entries[i].line;
        }
    }
    return found->line;
}

}  // namespace posthaste::controlplane
