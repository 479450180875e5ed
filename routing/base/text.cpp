// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/text.h"

#include <cstring>

#include "routing/base/characters.h"

namespace posthaste::routing {

bool is_printable_utf8(std::string_view text) noexcept {
    std::span bytes(reinterpret_cast<const std::uint8_t*>(text.data()), text.size());
    while (!bytes.empty()) {
        const Character character = first_character(bytes);
        if (character.bytes == 0 || is_control(character.point)) {
            return false;
        }
        bytes = bytes.subspan(character.bytes);
    }
    return true;
}

std::size_t utf8_prefix(std::span<const std::uint8_t> bytes) noexcept {
    std::size_t at = 0;
    while (at < bytes.size()) {
        std::uint64_t word = 0;
        if (bytes.size() - at >= sizeof word) {
            std::memcpy(&word, bytes.data() + at, sizeof word);
            if ((word & 0x8080'8080'8080'8080) == 0) {
                at += sizeof word;
                continue;
            }
        }
        const Character character = first_character(bytes.subspan(at));
        if (character.bytes == 0) {
            return at;
        }
        at += character.bytes;
    }
    return at;
}

std::string_view strip(std::string_view text, std::string_view blanks) noexcept {
    const std::size_t first = text.find_first_not_of(blanks);
    if (first == std::string_view::npos) {
        return {};
    }
    return text.substr(first, text.find_last_not_of(blanks) - first + 1);
}

}  // namespace posthaste::routing
