// SPDX-License-Identifier: BSD-3-Clause
// Views: the columns that are shown first for each command, and their order.
//
// An answer without a view is shown with all its keys, in their order.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace posthaste::tools {

struct View {
    std::string_view command;                   // the command
    std::span<const std::string_view> columns;  // empty: all; --wide: all, these first
    std::span<const std::string_view> totals;   // columns with a total
    std::string_view details{};  // key of a table in each row; --wide prints these tables last
    std::string_view sort_by{};  // numeric column: highest first, rows without a value last
};

// The view of the command that `words` begins with; empty if there is none.
[[nodiscard]] View view_of(std::span<const std::string> words);

}  // namespace posthaste::tools
