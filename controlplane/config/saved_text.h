// SPDX-License-Identifier: BSD-3-Clause
// The text of files that people write, as their editors save it.
#pragma once

#include <string>
#include <string_view>

namespace posthaste::controlplane {

// The error for a line that routing::is_printable_utf8() refuses.
inline constexpr std::string_view kNotPrintableUtf8 =
    "not printable UTF-8; allowed: a file saved as UTF-8, without control characters";

// Removes the first line from the text, and returns it without its end: LF, CR LF or CR.
[[nodiscard]] std::string_view take_line(std::string_view& text);

// The text with the letters A to Z in lower case.
[[nodiscard]] std::string lower_case(std::string_view text);

}  // namespace posthaste::controlplane
