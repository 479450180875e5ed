// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/text.h"

#include <array>
#include <cstring>

#include "routing/base/characters.h"

namespace posthaste::routing {

namespace {

// RFC 3629, section 4, as an automaton. Each byte value has a 64-bit word with the next state of
// every state, and a state is its own offset in these words. So one step is a load and a shift.
enum Utf8State : unsigned {
    kUtf8Invalid = 0,
    kUtf8Complete = 6,
    kUtf8NeedsOne = 12,
    kUtf8NeedsTwo = 18,
    kUtf8NeedsThree = 24,
    kUtf8AfterE0 = 30,
    kUtf8AfterEd = 36,
    kUtf8AfterF0 = 42,
    kUtf8AfterF4 = 48,
};

struct Utf8Transition {
    Utf8State from;
    unsigned first_byte;
    unsigned last_byte;
    Utf8State to;
};

constexpr Utf8Transition kUtf8Transitions[] = {
    {kUtf8Complete, 0x00, 0x7f, kUtf8Complete},
    {kUtf8Complete, 0xc2, 0xdf, kUtf8NeedsOne},
    {kUtf8Complete, 0xe0, 0xe0, kUtf8AfterE0},
    {kUtf8Complete, 0xe1, 0xec, kUtf8NeedsTwo},
    {kUtf8Complete, 0xed, 0xed, kUtf8AfterEd},
    {kUtf8Complete, 0xee, 0xef, kUtf8NeedsTwo},
    {kUtf8Complete, 0xf0, 0xf0, kUtf8AfterF0},
    {kUtf8Complete, 0xf1, 0xf3, kUtf8NeedsThree},
    {kUtf8Complete, 0xf4, 0xf4, kUtf8AfterF4},
    {kUtf8NeedsOne, 0x80, 0xbf, kUtf8Complete},
    {kUtf8NeedsTwo, 0x80, 0xbf, kUtf8NeedsOne},
    {kUtf8NeedsThree, 0x80, 0xbf, kUtf8NeedsTwo},
    {kUtf8AfterE0, 0xa0, 0xbf, kUtf8NeedsOne},
    {kUtf8AfterEd, 0x80, 0x9f, kUtf8NeedsOne},
    {kUtf8AfterF0, 0x90, 0xbf, kUtf8NeedsTwo},
    {kUtf8AfterF4, 0x80, 0x8f, kUtf8NeedsTwo},
};

constexpr auto kUtf8NextStates = [] {
    std::array<std::uint64_t, 256> words{};
    for (const Utf8Transition& each : kUtf8Transitions) {
        for (unsigned byte = each.first_byte; byte <= each.last_byte; ++byte) {
            words[byte] |= std::uint64_t{each.to} << each.from;
        }
    }
    return words;
}();

// Validates blocks of 16 bytes. Returns the start of a character up to which the text is valid.
std::size_t utf8_prefix_in_blocks(std::span<const std::uint8_t> bytes) noexcept {
    std::array<std::uint64_t, 2> block{};
    std::uint64_t state = kUtf8Complete;
    std::size_t at = 0;
    for (; bytes.size() - at >= sizeof block; at += sizeof block) {
        std::memcpy(block.data(), bytes.data() + at, sizeof block);
        if (state == kUtf8Complete && ((block[0] | block[1]) & 0x8080'8080'8080'8080) == 0) {
            continue;
        }
#pragma GCC unroll 16
        for (std::size_t i = 0; i < sizeof block; ++i) {
            state = kUtf8NextStates[bytes[at + i]] >> (state & 63);
        }
        state &= 63;
        if (state == kUtf8Invalid) {
            break;
        }
    }
    while (at > 0 && (bytes[--at] & 0xc0) == 0x80) {
    }
    return at;
}

}  // namespace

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
    // Binary data ends here, without the cost of a block for each invalid byte.
    if (bytes.empty() || first_character(bytes).bytes == 0) {
        return 0;
    }
    std::size_t at = utf8_prefix_in_blocks(bytes);
    while (at < bytes.size()) {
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
