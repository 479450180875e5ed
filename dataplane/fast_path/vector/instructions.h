// SPDX-License-Identifier: BSD-3-Clause
// What differs between AVX2 and AVX-512 in the fast path. The build defines POSTHASTE_LANES as the
// number of frames in a vector: 16 (AVX-512), 8 (AVX2) or 1 (ordinary registers).
//
// The instruction set is selected by function attributes, not by compiler flags. With flags, the
// linker might give all callers a copy of some inline function that was compiled for AVX-512.
#pragma once

#include <immintrin.h>

#include <cstdint>

#include "routing/base/simd.h"
#include "routing/lookup/key_hash_aes.h"

#if POSTHASTE_LANES == 16
#define POSTHASTE_WIDTH lanes_16
#define POSTHASTE_VECTOR POSTHASTE_AVX512
#define POSTHASTE_INTRINSIC(name) _mm512_##name
#else
#define POSTHASTE_VECTOR POSTHASTE_AVX2_AES
#define POSTHASTE_INTRINSIC(name) _mm256_##name
#if POSTHASTE_LANES == 8
#define POSTHASTE_WIDTH lanes_8
#else
#define POSTHASTE_WIDTH lanes_1
#endif
#endif

#define POSTHASTE_VECTOR_LAMBDA __attribute__((always_inline)) POSTHASTE_VECTOR
#define POSTHASTE_VECTOR_INLINE POSTHASTE_VECTOR_LAMBDA inline

namespace posthaste::dataplane::POSTHASTE_WIDTH {

inline constexpr unsigned kLanes = POSTHASTE_LANES;
// A register consists of 16-byte parts. Most instructions work on each part separately.
inline constexpr unsigned kParts = kLanes == 16 ? 4 : 2;

using Register = long long __attribute__((vector_size(16 * kParts)));
using RegisterWords = std::uint32_t __attribute__((vector_size(16 * kParts)));
using RegisterLongs = std::uint64_t __attribute__((vector_size(16 * kParts)));

#if POSTHASTE_LANES == 16

// Builds a SIMD register from the 16-byte values part(0), part(1) and so on.
template <typename Part>
POSTHASTE_VECTOR_INLINE Register join(const Part& part) noexcept {
    Register all = _mm512_maskz_broadcast_i32x4(0xffff, part(0));
    all = _mm512_mask_broadcast_i32x4(all, 0x00f0, part(1));
    all = _mm512_mask_broadcast_i32x4(all, 0x0f00, part(2));
    return _mm512_mask_broadcast_i32x4(all, 0xf000, part(3));
}

// Calls use(index, part) for each 16-byte part of the register.
template <typename Use>
POSTHASTE_VECTOR_INLINE void split(Register all, const Use& use) noexcept {
    use(0, _mm512_extracti32x4_epi32(all, 0));
    use(1, _mm512_extracti32x4_epi32(all, 1));
    use(2, _mm512_extracti32x4_epi32(all, 2));
    use(3, _mm512_extracti32x4_epi32(all, 3));
}

POSTHASTE_VECTOR_INLINE std::uint32_t sign_bits(Register words) noexcept {
    return _mm512_movepi32_mask(words);
}

// Hashes one id per 16-byte part of a register: part n of the result begins with the hash of id(n).
template <typename Id>
POSTHASTE_VECTOR_INLINE Register hash_parts(const Id& id, const routing::AesKeys& keys) noexcept {
    Register state = join(id) ^ _mm512_maskz_broadcast_i32x4(0xffff, keys.round[0]);
    for (std::size_t i = 1; i <= routing::KeyHash::kRounds; ++i) {
        state = _mm512_aesenc_epi128(state, _mm512_maskz_broadcast_i32x4(0xffff, keys.round[i]));
    }
    return state;
}

#else

template <typename Part>
POSTHASTE_VECTOR_INLINE Register join(const Part& part) noexcept {
    return _mm256_inserti128_si256(_mm256_castsi128_si256(part(0)), part(1), 1);
}

template <typename Use>
POSTHASTE_VECTOR_INLINE void split(Register all, const Use& use) noexcept {
    use(0, _mm256_castsi256_si128(all));
    use(1, _mm256_extracti128_si256(all, 1));
}

POSTHASTE_VECTOR_INLINE std::uint32_t sign_bits(Register words) noexcept {
    return static_cast<std::uint32_t>(_mm256_movemask_ps(_mm256_castsi256_ps(words)));
}

// Hashes one id per 16-byte part, each with its own AES instructions: many AVX2 CPUs lack VAES.
template <typename Id>
POSTHASTE_VECTOR_INLINE Register hash_parts(const Id& id, const routing::AesKeys& keys) noexcept {
    return join([&](unsigned part)
                    POSTHASTE_VECTOR_LAMBDA { return routing::aes_rounds(id(part), keys); });
}

#endif

}  // namespace posthaste::dataplane::POSTHASTE_WIDTH
