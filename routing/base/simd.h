// SPDX-License-Identifier: BSD-3-Clause
// Vector instructions: marks for functions that use more of them than every x86-64-v2 CPU has, and
// unaligned loads.
//
// The libraries are built for x86-64-v2, so callers of marked functions must check the CPU first.
// Functions without a mark can be inlined into marked ones.
#pragma once

#include <immintrin.h>

#define POSTHASTE_AVX2 __attribute__((target("avx2,bmi,bmi2")))
#define POSTHASTE_AES __attribute__((target("aes")))
#define POSTHASTE_AVX2_AES __attribute__((target("avx2,bmi,bmi2,aes")))
#define POSTHASTE_AVX512 \
    __attribute__((target("avx2,bmi,bmi2,aes,vaes,avx512f,avx512bw,avx512dq,avx512vl")))

namespace posthaste::routing {

[[nodiscard]] inline __m128i load_128(const void* bytes) noexcept {
    return _mm_loadu_si128(static_cast<const __m128i*>(bytes));
}

[[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline __m256i load_256(
    const void* bytes) noexcept {
    return _mm256_loadu_si256(static_cast<const __m256i*>(bytes));
}

[[nodiscard]] inline bool same_128(__m128i a, __m128i b) noexcept {
    const __m128i differ = _mm_xor_si128(a, b);
    return _mm_testz_si128(differ, differ) != 0;
}

}  // namespace posthaste::routing
