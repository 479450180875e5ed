// SPDX-License-Identifier: BSD-3-Clause
// IdList: the file of --allow or --trust.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "tools/link/base/id.h"

namespace posthaste::link {

// An id a line; `#` or `;` begins a comment. The error begins with the line's number, if one line
// is the cause.
[[nodiscard]] tl::expected<std::set<Id>, std::string> parse_ids(std::string_view bytes);

class IdList {
  public:
    static constexpr std::size_t kFileBytesMax = 16 << 20;

    // Has every id.
    IdList() = default;

    [[nodiscard]] static tl::expected<IdList, std::string> from_file(const std::string& path);

    [[nodiscard]] bool has(const Id& id) const { return path_.empty() || ids_.contains(id); }

    // Empty: the list has every id.
    [[nodiscard]] const std::string& path() const { return path_; }

    // Reads the file again, and says what has come of it. After an error the ids stay.
    void reload();

  private:
    std::string path_;
    std::set<Id> ids_;
};

}  // namespace posthaste::link
