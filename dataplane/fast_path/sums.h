// SPDX-License-Identifier: BSD-3-Clause
// Ones-complement sums (RFC 1071) for the fast path, in memory order
// (routing/frame/outer_layout.h).
#pragma once

#include <immintrin.h>

#include <array>
#include <cstdint>

#include "routing/base/simd.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

// Whether a nonzero sum folds to 0xffff, that is, whether it is a multiple of 0xffff. Tested by one
// multiplication with the inverse modulo 2^64 (Granlund and Montgomery 1994, section 9).
[[nodiscard]] inline bool sums_up(std::uint64_t sum) noexcept {
    constexpr std::uint64_t kInverse = 0xfffefffefffeffff;
    static_assert(kInverse * 0xffff == 1);
    return sum * kInverse <= ~std::uint64_t{0} / 0xffff;
}

[[nodiscard]] inline std::uint64_t ipv4_header_sum(const std::uint8_t* ip) noexcept {
    std::uint64_t sum = routing::outer::load<std::uint32_t>(ip + 16);
    asm("addq (%1), %0\n\t"
        "adcq 8(%1), %0\n\t"
        "adcq $0, %0"
        : "+&r"(sum)
        : "r"(ip), "m"(*reinterpret_cast<const std::array<std::uint8_t, 16>*>(ip))
        : "cc");
    return sum;
}

// Adds the fixed message header, the UDP header, and the eight bytes of IP addresses before it to a
// sum. In assembler, since g++ 12 stores each partial result of _addcarry_u64().
[[nodiscard]] inline std::uint64_t add_headers(const std::uint8_t* message,
                                               std::uint64_t sum) noexcept {
    asm("addq -16(%1), %0\n\t"
        "adcq -8(%1), %0\n\t"
        "adcq (%1), %0\n\t"
        "adcq 8(%1), %0\n\t"
        "adcq 16(%1), %0\n\t"
        "adcq 24(%1), %0\n\t"
        "adcq 32(%1), %0\n\t"
        "adcq 40(%1), %0\n\t"
        "adcq 48(%1), %0\n\t"
        "adcq 56(%1), %0\n\t"
        "adcq $0, %0"
        : "+&r"(sum)
        : "r"(message), "m"(*reinterpret_cast<const std::array<std::uint8_t, 80>*>(message - 16))
        : "cc");
    return sum;
}

// Sums vectors as 64-bit words. Their carries are recovered from the sum of the upper halves.
class VectorSum {
  public:
    [[gnu::always_inline]] POSTHASTE_AVX2 inline void add(__m256i words) noexcept {
        all_ = _mm256_add_epi64(all_, words);
        upper_ = _mm256_add_epi64(upper_, _mm256_srli_epi64(words, 32));
    }

    [[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline std::uint64_t total() const noexcept {
        const __m256i lower = _mm256_sub_epi64(all_, _mm256_slli_epi64(upper_, 32));
        const __m256i four = _mm256_add_epi64(lower, upper_);
        const __m128i two =
            _mm_add_epi64(_mm256_castsi256_si128(four), _mm256_extracti128_si256(four, 1));
        return static_cast<std::uint64_t>(
            _mm_cvtsi128_si64(_mm_add_epi64(two, _mm_unpackhi_epi64(two, two))));
    }

  private:
    __m256i all_{};
    __m256i upper_{};
};

inline constexpr std::uint32_t kSumBlock = 128;

// From kSumBlock - n on, a mask of n bytes.
inline constexpr auto kFirstBytes = [] {
    std::array<std::uint8_t, 2 * kSumBlock> mask{};
    for (std::uint32_t i = 0; i < kSumBlock; ++i) {
        mask[i] = 0xff;
    }
    return mask;
}();

// Adds up to kSumBlock bytes. It always reads kSumBlock bytes, so that payloads of different
// lengths take no branch that the CPU could not predict.
[[gnu::always_inline]] POSTHASTE_AVX2 inline void add_short(VectorSum& sum,
                                                            const std::uint8_t* bytes,
                                                            std::size_t count) noexcept {
    const std::uint8_t* mask = kFirstBytes.data() + kSumBlock - count;
    asm("" : "+r"(mask));  // else g++ 12 subtracts `count` again for each part
    for (std::size_t part = 0; part < kSumBlock; part += 32) {
        sum.add(_mm256_and_si256(routing::load_256(bytes + part), routing::load_256(mask + part)));
    }
}

// The sum of `count` bytes, below 2^48. It reads kSumBlock bytes at least.
[[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline std::uint64_t payload_sum(
    const std::uint8_t* bytes, std::size_t count) noexcept {
    VectorSum sum;
    if (count <= kSumBlock) [[likely]] {
        add_short(sum, bytes, count);
        return sum.total();
    }
    const std::uint8_t* const end = bytes + count / 2 * 2;
    const std::size_t first = count % 32 / 2 * 2;
    sum.add(_mm256_and_si256(routing::load_256(bytes),
                             routing::load_256(&kFirstBytes[kSumBlock - first])));
    for (bytes += first; bytes + kSumBlock <= end; bytes += kSumBlock) {
        for (std::size_t part = 0; part < kSumBlock; part += 32) {
            sum.add(routing::load_256(bytes + part));
        }
    }
    for (; bytes != end; bytes += 32) {
        sum.add(routing::load_256(bytes));
    }
    return sum.total() + (count % 2 != 0 ? *end : 0);
}

}  // namespace posthaste::dataplane
