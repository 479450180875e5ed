// SPDX-License-Identifier: BSD-3-Clause
// NameBytes: a set of characters that capability names may have, as a 64-bit mask.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

namespace posthaste::routing {

// The allowed characters in ASCII order, so that ranges are contiguous.
inline constexpr std::string_view kNameAlphabet = "-./0123456789:_abcdefghijklmnopqrstuvwxyz";

class NameBytes {
  public:
    constexpr NameBytes() noexcept = default;

    // The empty set if names cannot have this character.
    [[nodiscard]] static constexpr NameBytes of(char byte) noexcept {
        const auto at = kNameAlphabet.find(byte);
        return NameBytes(at == std::string_view::npos ? 0 : std::uint64_t{1} << at);
    }

    // Characters of names from `first` to `last`. Both ends may be other characters.
    [[nodiscard]] static constexpr NameBytes between(char first, char last) noexcept {
        std::uint64_t bits = 0;
        for (std::size_t at = 0; at < kNameAlphabet.size(); ++at) {
            if (kNameAlphabet[at] >= first && kNameAlphabet[at] <= last) {
                bits |= std::uint64_t{1} << at;
            }
        }
        return NameBytes(bits);
    }

    [[nodiscard]] static constexpr NameBytes all() noexcept {
        return NameBytes((std::uint64_t{1} << kNameAlphabet.size()) - 1);
    }

    // All characters but '/'.
    [[nodiscard]] static constexpr NameBytes of_segments() noexcept {
        return all().without(of('/'));
    }

    [[nodiscard]] constexpr bool empty() const noexcept { return bits_ == 0; }

    [[nodiscard]] constexpr int count() const noexcept { return std::popcount(bits_); }

    // In kNameAlphabet.
    [[nodiscard]] constexpr std::size_t first_index() const noexcept {
        return static_cast<std::size_t>(std::countr_zero(bits_));
    }

    [[nodiscard]] constexpr char first() const noexcept { return kNameAlphabet[first_index()]; }

    [[nodiscard]] constexpr NameBytes without_first() const noexcept {
        return NameBytes(bits_ & (bits_ - 1));
    }

    [[nodiscard]] constexpr NameBytes within(NameBytes other) const noexcept {
        return NameBytes(bits_ & other.bits_);
    }

    [[nodiscard]] constexpr bool contains(char byte) const noexcept {
        return (bits_ & of(byte).bits_) != 0;
    }

    [[nodiscard]] constexpr NameBytes with(NameBytes other) const noexcept {
        return NameBytes(bits_ | other.bits_);
    }

    [[nodiscard]] constexpr NameBytes without(NameBytes other) const noexcept {
        return NameBytes(bits_ & ~other.bits_);
    }

    friend constexpr bool operator==(NameBytes, NameBytes) noexcept = default;

    // The set as the inside of a regular expression's bracket expression. Three or more consecutive
    // characters are written as a range. '-' comes first; `escape` is put before it where that is
    // not enough.
    [[nodiscard]] std::string ranges(std::string_view escape) const;

  private:
    explicit constexpr NameBytes(std::uint64_t bits) noexcept : bits_(bits) {}

    std::uint64_t bits_ = 0;
};

}  // namespace posthaste::routing
