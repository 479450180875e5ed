// SPDX-License-Identifier: BSD-3-Clause
// KeyHash with AES instructions, for code that hashes ids in its own loop. KeyHash::has() tells
// whether the CPU has them.
#pragma once

#include <immintrin.h>

#include <cstdint>

#include "routing/base/simd.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::routing {

// The key in registers. A local copy, so that the compiler knows that no output aliases it.
struct AesKeys {
    explicit AesKeys(const KeyHash::Key& key) noexcept {
        for (std::size_t i = 0; i <= KeyHash::kRounds; ++i) {
            round[i] = load_128(&key.words[2 * i]);
        }
    }

    __m128i round[KeyHash::kRounds + 1];
};

// The hash is the first half of the result.
[[nodiscard]] POSTHASTE_AES inline __m128i aes_rounds(__m128i id, const AesKeys& keys) noexcept {
    __m128i state = _mm_xor_si128(id, keys.round[0]);
    for (std::size_t i = 1; i <= KeyHash::kRounds; ++i) {
        state = _mm_aesenc_si128(state, keys.round[i]);
    }
    return state;
}

[[nodiscard]] POSTHASTE_AES inline std::uint64_t hash_aes(__m128i id,
                                                          const AesKeys& keys) noexcept {
    return static_cast<std::uint64_t>(_mm_cvtsi128_si64(aes_rounds(id, keys)));
}

[[nodiscard]] POSTHASTE_AES inline std::uint64_t hash_aes(const AgentId& id,
                                                          const AesKeys& keys) noexcept {
    return hash_aes(load_128(&id), keys);
}

}  // namespace posthaste::routing
