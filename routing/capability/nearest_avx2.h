// SPDX-License-Identifier: BSD-3-Clause
// ProviderSet::prefetch_choice() with AVX2 instructions, for code that chooses for many frames in
// its own loop. Compares 16 points of a ring at once, without a branch that depends on them, since
// it would be mispredicted.
//
// Distances are floats, whose bits are in the same order as their values. Equal floats may come
// from different distances; different floats are in the right order.
#pragma once

#include <immintrin.h>

#include <algorithm>
#include <bit>
#include <cstdint>

#include "routing/base/simd.h"
#include "routing/capability/provider_set.h"

namespace posthaste::routing {

// What the points in and after a key's bucket say.
struct RingGuess {
    std::uint32_t row = 0;  // of the nearest of these points
    int distance = 0;       // to it; 0: another one may be as near
    int reach = 0;          // no point that was not compared is nearer than this
};

// The ring must not be empty.
[[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline RingGuess guess_avx2(
    const ProviderRing& ring, std::uint64_t key) noexcept {
    constexpr std::size_t kLanes = 8;
    constexpr std::size_t kHalves = ProviderRing::kWindow / kLanes;
    const RingKey from(key);
    const std::uint32_t* const starts = ring.starts_at(key);
    const std::uint32_t* const words = ring.words() + starts[0];
    const std::uint32_t low_bits = 32 - ring.bits();
    const std::uint32_t bucket_start = ring.bucket_of(from.position) << low_bits;
    const std::uint32_t horizon = bucket_start + (ProviderRing::kBucketsAhead << low_bits);
    const __m128i by_bits = _mm_cvtsi32_si128(static_cast<int>(ring.bits()));
    const __m128i by_low_bits = _mm_cvtsi32_si128(static_cast<int>(low_bits));
    const __m256i position = _mm256_set1_epi32(static_cast<int>(from.position));
    const __m256i salt = _mm256_set1_epi32(static_cast<int>(from.salt));
    const __m256i far = _mm256_set1_epi32(0x7fffffff);
    __m256i index = _mm256_add_epi32(_mm256_set1_epi32(static_cast<int>(starts[0])),
                                     _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7));
    __m256i distances[kHalves];
    __m256i way = far;
    for (std::size_t half = 0; half < kHalves; ++half) {
        // Each bucket that starts after a point moves the point's bucket one back from the horizon.
        __m256i back = _mm256_setzero_si256();
        __m256i seen = back;
        for (std::uint32_t i = 1; i <= ProviderRing::kBucketsAhead; ++i) {
            seen = _mm256_cmpgt_epi32(_mm256_set1_epi32(static_cast<int>(starts[i])), index);
            back = _mm256_add_epi32(back, seen);
        }
        // A point beyond the horizon is put on it. There it limits the reach, and cannot win.
        const __m256i word = _mm256_and_si256(
            _mm256_loadu_si256(reinterpret_cast<const __m256i*>(words + half * kLanes)), seen);
        const __m256i point = _mm256_add_epi32(
            _mm256_set1_epi32(static_cast<int>(horizon)),
            _mm256_or_si256(_mm256_sll_epi32(back, by_low_bits), _mm256_srl_epi32(word, by_bits)));
        way = _mm256_castps_si256(
            _mm256_cvtepi32_ps(_mm256_min_epu32(_mm256_sub_epi32(point, position), far)));
        // Adding to a float's exponent multiplies it by a power of two.
        const __m256i factor = _mm256_srli_epi32(_mm256_mullo_epi32(point, salt), 30);
        distances[half] = _mm256_add_epi32(way, _mm256_slli_epi32(factor, 24));
        index = _mm256_add_epi32(index, _mm256_set1_epi32(kLanes));
    }
    const __m256i eight = _mm256_min_epi32(distances[0], distances[1]);
    const __m128i four =
        _mm_min_epi32(_mm256_castsi256_si128(eight), _mm256_extracti128_si256(eight, 1));
    const __m128i two = _mm_min_epi32(four, _mm_shuffle_epi32(four, 0x4e));
    const __m128i one = _mm_min_epi32(two, _mm_shuffle_epi32(two, 0xb1));
    const __m256i least = _mm256_broadcastd_epi32(one);
    std::uint32_t winners = 0;  // a bit for each point
    for (std::size_t half = 0; half < kHalves; ++half) {
        const __m256i same = _mm256_cmpeq_epi32(distances[half], least);
        winners |= static_cast<std::uint32_t>(_mm256_movemask_ps(_mm256_castsi256_ps(same)))
                   << half * kLanes;
    }
    constexpr int kFar = 0x4f000000;  // 2^31: the last point lies before the key, in a full bucket
    const int distance = _mm_cvtsi128_si32(one);
    const int reach = _mm256_extract_epi32(way, kLanes - 1);
    const bool tie = (winners & (winners - 1)) != 0 && distance < reach;
    return {.row = words[std::countr_zero(winners)] & ((1U << ring.bits()) - 1),
            .distance = tie ? 0 : distance,
            .reach = reach < kFar ? reach : 0};
}

// The number of the nearest provider, if the points that were compared are enough to be sure;
// otherwise RingPoint::kEnd. The ring of the base must not be empty.
[[nodiscard]] POSTHASTE_AVX2 inline std::uint32_t nearest_avx2(const ProviderSet& set,
                                                               std::uint64_t key,
                                                               bool local_only) noexcept {
    constexpr int kOne = 0x3f800000;  // 1.0F; a distance of 0 has no exponent to add to
    RingGuess best = guess_avx2(set.ring(local_only), key);
    bool removed = set.is_removed(best.row);
    if (const ProviderRing* const ring = set.recent_ring(local_only); ring != nullptr) {
        const RingGuess recent = guess_avx2(*ring, key);
        const bool nearer = recent.distance < best.distance;
        removed = removed && !nearer;
        best = {.row = nearer ? set.base_rows() + recent.row : best.row,
                .distance =
                    recent.distance == best.distance ? 0 : std::min(recent.distance, best.distance),
                .reach = std::min(recent.reach, best.reach)};
    }
    const bool sure = !removed && best.distance >= kOne && best.distance < best.reach;
    return sure ? best.row : RingPoint::kEnd;
}

}  // namespace posthaste::routing
