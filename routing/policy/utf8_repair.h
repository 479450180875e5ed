// SPDX-License-Identifier: BSD-3-Clause
// Utf8Repair: makes valid UTF-8 of a text that comes in pieces, since Hyperscan's behaviour is
// undefined for any other. Each invalid byte becomes U+FFFD, however the text is divided.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/base/text.h"

namespace posthaste::routing {

class Utf8Repair {
  public:
    using Bytes = std::span<const std::uint8_t>;

    [[nodiscard]] static constexpr std::size_t room_for(std::size_t bytes) noexcept {
        return 3 * (bytes + kCharacterMax);
    }

    // The piece without the rest of a character that has begun before it.
    [[nodiscard]] static Bytes from_first_character(Bytes piece) noexcept {
        for (std::size_t i = 1; i < kCharacterMax && !piece.empty() && continues(piece[0]); ++i) {
            piece = piece.subspan(1);
        }
        return piece;
    }

    // Returns the piece, or else its repaired form in `room`. An unfinished character waits for the
    // next piece, unless the text `ends`.
    [[nodiscard]] Bytes next(Bytes piece, bool ends, std::uint8_t* room) noexcept {
        std::uint8_t* to = room;
        while (!piece.empty()) {
            const std::size_t valid = carried_ == 0 ? utf8_prefix(piece) : 0;
            if (valid == piece.size() && to == room) {
                return piece;
            }
            to = std::copy_n(piece.begin(), valid, to);
            piece = piece.subspan(valid);
            while (!piece.empty() && (carried_ == 0 || (is_unfinished() && continues(piece[0])))) {
                character_[carried_++ % kCharacterMax] = piece[0];
                piece = piece.subspan(1);
            }
            to = piece.empty() && is_unfinished() ? to : flush(to);
        }
        return {room, ends ? flush(to) : to};
    }

  private:
    static constexpr std::size_t kCharacterMax = 4;

    [[nodiscard]] static bool continues(std::uint8_t byte) noexcept {
        return (byte & 0xc0) == 0x80;
    }

    [[nodiscard]] bool is_unfinished() const noexcept {
        return character_[0] < 0xf8 && carried_ < std::countl_one(character_[0]);
    }

    [[nodiscard]] std::uint8_t* flush(std::uint8_t* to) noexcept {
        constexpr std::array<std::uint8_t, 3> kReplacement = {0xef, 0xbf, 0xbd};
        const Bytes bytes(character_.data(), carried_);
        carried_ = 0;
        if (utf8_prefix(bytes) == bytes.size()) {
            return std::ranges::copy(bytes, to).out;
        }
        for (std::size_t i = 0; i < bytes.size(); ++i) {
            to = std::ranges::copy(kReplacement, to).out;
        }
        return to;
    }

    std::array<std::uint8_t, kCharacterMax> character_{};
    std::uint8_t carried_ = 0;  // bytes of it
};

}  // namespace posthaste::routing
