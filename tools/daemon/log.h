// SPDX-License-Identifier: BSD-3-Clause
// Lines on standard error.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>

namespace posthaste::link {

inline std::string_view program_name = "posthaste-link";

// Writes one line. Control characters are replaced. The line is lost if nobody reads standard
// error, so that no stream waits for it.
void say(std::string_view text);

// The same for failures that others can cause at any rate. A text is written once in 10 s, and at
// most 100 texts are.
void complain(const std::string& text);

// "1 stream", "2 streams".
[[nodiscard]] std::string counted(std::size_t count, std::string_view thing);

// "600 s".
[[nodiscard]] std::string seconds_text(std::chrono::nanoseconds time);

[[nodiscard]] std::string error_text(int error);

// Adds the cure to a text of the client library, unless it has one.
[[nodiscard]] std::string with_cure(const std::string& cause, const std::string& cure);

// "status 3", or "status 137 (signal 9)".
[[nodiscard]] std::string status_text(unsigned status);

}  // namespace posthaste::link
