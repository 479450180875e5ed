// SPDX-License-Identifier: BSD-3-Clause
// IdList: the file of --allow or --trust.
#pragma once

#include <cstddef>
#include <expected>
#include <map>
#include <string>
#include <string_view>

#include "tools/link/base/id.h"

namespace posthaste::link {

struct ParsedIds {
    std::map<Id, std::string> comments;  // of the lines that are right
    std::string error;                   // the first; it begins with the line's number
};

// An id a line. What follows it is its comment, and so is all from `#` or `;` on.
[[nodiscard]] ParsedIds parse_ids(std::string_view bytes);

class IdList {
  public:
    static constexpr std::size_t kFileBytesMax = 16 << 20;

    // Without a path it has every id.
    [[nodiscard]] static std::expected<IdList, std::string> from_file(const std::string& path);

    [[nodiscard]] bool has(const Id& id) const { return path_.empty() || ids_.contains(id); }

    // The id, with its comment in brackets.
    [[nodiscard]] std::string describe(const Id& id) const;

    // Empty: the list has every id.
    [[nodiscard]] const std::string& path() const { return path_; }

    // Reads the file again, and says what has come of it. A wrong line keeps no id listed.
    // If the file cannot be read, the ids stay.
    void reload();

  private:
    void warn_if_empty() const;

    std::string path_;
    std::map<Id, std::string> ids_;
};

}  // namespace posthaste::link
