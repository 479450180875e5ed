// SPDX-License-Identifier: BSD-3-Clause
// Reads UTF-8, and replaces the characters with which a stranger's text could drive a terminal.
// All is inline, since posthastectl and posthaste-link do not link this folder's library.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace posthaste::routing {

// The lowest code point that needs a sequence of this length.
inline constexpr std::uint32_t kLowestCodePoint[] = {0, 0, 0x80, 0x800, 0x10000};

struct Character {
    std::size_t bytes = 0;  // 0: not well-formed
    std::uint32_t point = 0;
};

// `bytes` must not be empty.
[[nodiscard]] inline Character first_character(std::span<const std::uint8_t> bytes) noexcept {
    const std::uint8_t lead = bytes[0];
    const int ones = std::countl_one(lead);
    if (ones == 1 || ones > 4) {
        return {};
    }
    const std::size_t length = ones == 0 ? 1 : static_cast<std::size_t>(ones);
    if (bytes.size() < length) {
        return {};
    }
    std::uint32_t point = ones == 0 ? lead : lead & (0x7fU >> ones);
    for (std::size_t next = 1; next < length; ++next) {
        if ((bytes[next] & 0xc0) != 0x80) {
            return {};
        }
        point = (point << 6) | (bytes[next] & 0x3fU);
    }
    const bool surrogate = point >= 0xd800 && point < 0xe000;
    if (surrogate || point < kLowestCodePoint[length] || point > 0x10ffff) {
        return {};
    }
    return {length, point};
}

[[nodiscard]] constexpr bool is_control(std::uint32_t point) noexcept {
    return point < 0x20 || (point >= 0x7f && point < 0xa0);
}

// Unicode's property Bidi_Control, and its separators of lines and paragraphs.
[[nodiscard]] constexpr bool changes_layout(std::uint32_t point) noexcept {
    return point == 0x61c || point == 0x200e || point == 0x200f ||
           (point >= 0x2028 && point <= 0x202e) || (point >= 0x2066 && point <= 0x2069);
}

// Gets the bytes of a character and its code point, or one invalid byte and 0.
using CharacterReplacement = std::string (*)(std::string_view bytes, std::uint32_t point);

[[nodiscard]] inline std::string question_mark(std::string_view /*bytes*/,
                                               std::uint32_t /*point*/) {
    return "?";
}

// Replaces invalid bytes, characters that change the layout, and control characters other than the
// ASCII ones in `kept`.
[[nodiscard]] inline std::string replace_unprintable(
    std::string_view text,
    std::string_view kept = "",
    CharacterReplacement replacement = question_mark) {
    std::string clean;
    while (!text.empty()) {
        const auto [length, point] =
            first_character({reinterpret_cast<const std::uint8_t*>(text.data()), text.size()});
        const std::string_view bytes = text.substr(0, std::max<std::size_t>(length, 1));
        if (length == 0 || changes_layout(point) ||
            (is_control(point) && kept.find(bytes) == std::string_view::npos)) {
            clean += replacement(bytes, point);
        } else {
            clean += bytes;
        }
        text.remove_prefix(bytes.size());
    }
    return clean;
}

}  // namespace posthaste::routing
