// SPDX-License-Identifier: BSD-3-Clause
// Formats values for people: grouped numbers, and durations and sizes with units. Escapes
// characters that could manipulate the terminal.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "controlplane/command/protocol.h"

namespace posthaste::tools {

using controlplane::Json;

// Control characters, those that change the writing direction, and invalid bytes become \xNN.
[[nodiscard]] std::string printable(std::string_view text);
// Like printable(), but keeps newlines and tabs.
[[nodiscard]] std::string printable_lines(std::string_view text);
// JSON with a final newline, in which such characters are \uNNNN. By default it is one line.
[[nodiscard]] std::string printable_json(const Json& value, int indent = -1);
// 1234567 is 1,234,567.
[[nodiscard]] std::string grouped(std::int64_t number);
[[nodiscard]] std::string grouped(std::uint64_t number);
// 250 ms, 12.3 s, 5 min 12 s, 3 h 05 min, 4 d 03 h.
[[nodiscard]] std::string duration(std::uint64_t ms);
// 2024-05-01T12:00:00.250Z, of milliseconds since 1970.
[[nodiscard]] std::string utc(std::uint64_t ms);
// 512 B, 12.5 KiB, 1.0 GiB.
[[nodiscard]] std::string size(std::uint64_t bytes);
// The width in terminal columns, if every code point takes one.
[[nodiscard]] std::size_t width(std::string_view text);

// Formats the value of a key as a table cell. The end of the key gives the unit (_ms, bytes,
// _percent). Lists are joined, and objects in lists become a:b. null is "-".
[[nodiscard]] std::string cell(std::string_view key, const Json& value);
// The column title for a key: "rx_queues" becomes "rx queues". Units that the value shows are left
// out.
[[nodiscard]] std::string title(std::string_view key);

}  // namespace posthaste::tools
