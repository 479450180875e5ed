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

}  // namespace posthaste::routing
