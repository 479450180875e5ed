// SPDX-License-Identifier: BSD-3-Clause
// LaneMask: a set of lanes of a burst, one bit each. Iteration visits the lanes in the set in
// order; changing the mask meanwhile does not affect it.
#pragma once

#include <emmintrin.h>

#include <array>
#include <bit>
#include <cstdint>

namespace posthaste::dataplane {

inline constexpr unsigned kBurstMax = 64;

class LaneMask {
  public:
    constexpr LaneMask() = default;

    constexpr explicit LaneMask(std::uint64_t bits) noexcept : bits_(bits) {}

    [[nodiscard]] static constexpr LaneMask of(unsigned lane) noexcept {
        return LaneMask(1ULL << lane);
    }

    // Lanes 0 to count - 1; count <= 64.
    [[nodiscard]] static constexpr LaneMask first(unsigned count) noexcept {
        return LaneMask(count >= 64 ? ~0ULL : (1ULL << count) - 1);
    }

    // `count` lanes from `first_lane` on; lanes beyond 63 are left out.
    [[nodiscard]] static constexpr LaneMask range(unsigned first_lane, unsigned count) noexcept {
        return LaneMask(first(count).bits_ << first_lane);
    }

    constexpr void set(unsigned lane) noexcept { bits_ |= 1ULL << lane; }

    constexpr void clear(unsigned lane) noexcept { bits_ &= ~(1ULL << lane); }

    [[nodiscard]] constexpr bool has(unsigned lane) const noexcept {
        return ((bits_ >> lane) & 1) != 0;
    }

    [[nodiscard]] constexpr bool any() const noexcept { return bits_ != 0; }

    [[nodiscard]] constexpr unsigned count() const noexcept {
        return static_cast<unsigned>(std::popcount(bits_));
    }

    [[nodiscard]] constexpr std::uint64_t bits() const noexcept { return bits_; }

    friend constexpr LaneMask operator|(LaneMask a, LaneMask b) noexcept {
        return LaneMask(a.bits_ | b.bits_);
    }

    friend constexpr LaneMask operator&(LaneMask a, LaneMask b) noexcept {
        return LaneMask(a.bits_ & b.bits_);
    }

    // Lanes of `a` that are not in `b`.
    friend constexpr LaneMask operator-(LaneMask a, LaneMask b) noexcept {
        return LaneMask(a.bits_ & ~b.bits_);
    }

    constexpr LaneMask& operator|=(LaneMask other) noexcept {
        bits_ |= other.bits_;
        return *this;
    }

    friend constexpr bool operator==(LaneMask, LaneMask) = default;

    class Iterator {
      public:
        constexpr explicit Iterator(std::uint64_t bits) noexcept : bits_(bits) {}

        constexpr unsigned operator*() const noexcept {
            return static_cast<unsigned>(std::countr_zero(bits_));
        }

        constexpr Iterator& operator++() noexcept {
            bits_ &= bits_ - 1;
            return *this;
        }

        friend constexpr bool operator==(Iterator, Iterator) = default;

      private:
        std::uint64_t bits_;
    };

    [[nodiscard]] constexpr Iterator begin() const noexcept { return Iterator(bits_); }

    [[nodiscard]] constexpr Iterator end() const noexcept { return Iterator(0); }

  private:
    std::uint64_t bits_ = 0;
};

// The lanes with this value. Compares all 64, which takes less time than a loop over a few.
[[nodiscard]] inline LaneMask lanes_with(const std::array<std::uint8_t, kBurstMax>& values,
                                         std::uint8_t value) noexcept {
    const __m128i wanted = _mm_set1_epi8(static_cast<char>(value));
    std::uint64_t bits = 0;
    for (unsigned at = 0; at < kBurstMax; at += 16) {
        const __m128i some = _mm_loadu_si128(reinterpret_cast<const __m128i*>(&values[at]));
        const int same = _mm_movemask_epi8(_mm_cmpeq_epi8(some, wanted));
        bits |= std::uint64_t{static_cast<std::uint32_t>(same)} << at;
    }
    return LaneMask(bits);
}

[[nodiscard]] inline LaneMask lanes_with(const std::array<std::uint16_t, kBurstMax>& values,
                                         std::uint16_t value) noexcept {
    const __m128i wanted = _mm_set1_epi16(static_cast<short>(value));
    const auto eight = [&](unsigned at) {
        return _mm_cmpeq_epi16(_mm_loadu_si128(reinterpret_cast<const __m128i*>(&values[at])),
                               wanted);
    };
    std::uint64_t bits = 0;
    for (unsigned at = 0; at < kBurstMax; at += 16) {
        const int same = _mm_movemask_epi8(_mm_packs_epi16(eight(at), eight(at + 8)));
        bits |= std::uint64_t{static_cast<std::uint32_t>(same)} << at;
    }
    return LaneMask(bits);
}

// Those of `lanes`, which is not empty, that have the same value as the first.
template <typename T>
[[nodiscard]] LaneMask like_first(LaneMask lanes, const std::array<T, kBurstMax>& values) noexcept {
    return std::has_single_bit(lanes.bits()) ? lanes
                                             : lanes & lanes_with(values, values[*lanes.begin()]);
}

}  // namespace posthaste::dataplane
