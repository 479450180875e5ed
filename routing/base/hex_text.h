// SPDX-License-Identifier: BSD-3-Clause
// Bytes as hex text. It uses std::to_chars(), because std::format() adds seconds to the compilation
// of each unit of this library, which is optimized for speed.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <string>

namespace posthaste::routing {

// Appends two digits in lower case.
inline void append_hex(std::string& text, std::uint8_t byte) {
    std::array<char, 3> digits{};  // the leading 1 keeps a leading zero of the byte
    std::to_chars(digits.data(), digits.data() + digits.size(), 0x100U | byte, 16);
    text.append(&digits[1], 2);
}

// The bytes of pairs of hexadecimal digits.
[[nodiscard]] inline std::string bytes_of_hex(const std::string& digits) {
    std::string bytes;
    for (std::size_t at = 0; at + 1 < digits.size(); at += 2) {
        std::uint8_t byte = 0;
        std::from_chars(&digits[at], &digits[at] + 2, byte, 16);
        bytes.push_back(static_cast<char>(byte));
    }
    return bytes;
}

}  // namespace posthaste::routing
