// SPDX-License-Identifier: BSD-3-Clause
// Lets a CPU with AVX2 run the fast path's source for sixteen frames. The compiler divides its own
// vectors, and this file has the intrinsics, as Intel's guide defines them. It is included first.
#pragma once

#include <immintrin.h>

#include <cstring>

#include "routing/base/simd.h"

namespace posthaste::test {

struct FourParts {
    __m128i part[4];

    static FourParts of(const __m512i& all) {
        FourParts parts;
        std::memcpy(&parts, &all, sizeof all);
        return parts;
    }
};

template <typename Operation>
FourParts for_parts(const __m512i& one, const __m512i& other, Operation operation) {
    FourParts result = FourParts::of(one);
    for (unsigned i = 0; i < 4; ++i) {
        result.part[i] = operation(result.part[i], FourParts::of(other).part[i]);
    }
    return result;
}

inline FourParts broadcast_part(const __m512i& kept, unsigned mask, __m128i part) {
    auto words = __v16si(kept);
    for (unsigned i = 0; i < 16; ++i) {
        words[i] = (mask >> i & 1) != 0 ? __v4si(part)[i % 4] : words[i];
    }
    return FourParts::of(__m512i(words));
}

inline unsigned signs_of(const __m512i& words) {
    unsigned signs = 0;
    for (unsigned i = 0; i < 16; ++i) {
        signs |= __v16si(words)[i] < 0 ? 1U << i : 0;
    }
    return signs;
}

}  // namespace posthaste::test

#undef POSTHASTE_AVX512
#define POSTHASTE_AVX512 POSTHASTE_AVX2_AES

#define POSTHASTE_FOR_PARTS(operation, one, other)                                               \
    __builtin_bit_cast(                                                                          \
        __m512i, posthaste::test::for_parts(one, other, [](__m128i x, __m128i y) POSTHASTE_AES { \
            return operation(x, y);                                                              \
        }))

#define _mm512_aesenc_epi128(a, b) POSTHASTE_FOR_PARTS(_mm_aesenc_si128, a, b)
#define _mm512_madd_epi16(a, b) POSTHASTE_FOR_PARTS(_mm_madd_epi16, a, b)
#define _mm512_mul_epu32(a, b) POSTHASTE_FOR_PARTS(_mm_mul_epu32, a, b)
#define _mm512_packs_epi16(a, b) POSTHASTE_FOR_PARTS(_mm_packs_epi16, a, b)
#define _mm512_packs_epi32(a, b) POSTHASTE_FOR_PARTS(_mm_packs_epi32, a, b)
#define _mm512_unpackhi_epi32(a, b) POSTHASTE_FOR_PARTS(_mm_unpackhi_epi32, a, b)
#define _mm512_unpackhi_epi64(a, b) POSTHASTE_FOR_PARTS(_mm_unpackhi_epi64, a, b)
#define _mm512_unpacklo_epi32(a, b) POSTHASTE_FOR_PARTS(_mm_unpacklo_epi32, a, b)
#define _mm512_unpacklo_epi64(a, b) POSTHASTE_FOR_PARTS(_mm_unpacklo_epi64, a, b)

#undef _mm512_extracti32x4_epi32
#define _mm512_extracti32x4_epi32(all, number) posthaste::test::FourParts::of(all).part[number]
#define _mm512_mask_broadcast_i32x4(kept, mask, part) \
    __builtin_bit_cast(__m512i, posthaste::test::broadcast_part(kept, mask, part))
#define _mm512_maskz_broadcast_i32x4(mask, part) _mm512_mask_broadcast_i32x4(__m512i{}, mask, part)
#define _mm512_movepi32_mask(words) posthaste::test::signs_of(words)
