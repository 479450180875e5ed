// SPDX-License-Identifier: BSD-3-Clause
// Checks for text from the network, before it is stored, logged or shown on a terminal.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace posthaste::routing {

// The value of exactly two hex digits in either case; nullopt for any other text.
[[nodiscard]] inline std::optional<std::uint8_t> hex_byte(std::string_view digits) noexcept {
    std::uint8_t byte = 0;
    const char* const end = digits.data() + digits.size();
    const bool is_valid =
        digits.size() == 2 && std::from_chars(digits.data(), end, byte, 16).ptr == end;
    return is_valid ? std::optional(byte) : std::nullopt;
}

// True for well-formed UTF-8 (RFC 3629: shortest form, no surrogates, up to U+10FFFF) without
// control characters (U+0000 to U+001F, U+007F to U+009F). True for empty text.
[[nodiscard]] bool is_printable_utf8(std::string_view text) noexcept;

// Length of the longest prefix that is well-formed UTF-8. Control characters are allowed.
[[nodiscard]] std::size_t utf8_prefix(std::span<const std::uint8_t> bytes) noexcept;

// The text without a leading UTF-8 byte order mark, which some editors write.
[[nodiscard]] constexpr std::string_view without_byte_order_mark(std::string_view text) noexcept {
    constexpr std::string_view kMark = "\xef\xbb\xbf";
    return text.starts_with(kMark) ? text.substr(kMark.size()) : text;
}

// The text without blanks at both ends.
[[nodiscard]] std::string_view strip(std::string_view text,
                                     std::string_view blanks = " \t") noexcept;

}  // namespace posthaste::routing
