// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/fragment_digest.h"

#include <emmintrin.h>

#include <algorithm>
#include <array>
#include <random>

#include "routing/lookup/key_hash.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kDigestStep = 32;  // bytes

// Adds the products of the words of the first half with those of the second.
inline __m128i add_products(__m128i sum, const std::uint8_t* bytes, const void* key) noexcept {
    const auto* const words = reinterpret_cast<const __m128i*>(bytes);
    const auto* const keys = static_cast<const __m128i*>(key);
    const __m128i left = _mm_add_epi32(_mm_loadu_si128(words), _mm_loadu_si128(keys));
    const __m128i right = _mm_add_epi32(_mm_loadu_si128(words + 1), _mm_loadu_si128(keys + 1));
    const __m128i even = _mm_mul_epu32(left, right);
    const __m128i odd = _mm_mul_epu32(_mm_srli_epi64(left, 32), _mm_srli_epi64(right, 32));
    return _mm_add_epi64(sum, _mm_add_epi64(even, odd));
}

}  // namespace

FragmentDigest::FragmentDigest() : key_(65'536 / sizeof(std::uint64_t)) {
    const KeyHash::Key secret = KeyHash::random_key();
    std::seed_seq seeds(secret.words.begin(), secret.words.end());
    std::mt19937_64 generator(seeds);
    std::ranges::generate(key_, std::ref(generator));
    of_length_ = generator() | 1;
    factor_ = generator() | 1;
}

std::uint32_t FragmentDigest::of(std::span<const std::uint8_t> payload) const noexcept {
    const std::size_t whole = payload.size() / kDigestStep * kDigestStep;
    __m128i sum = _mm_setzero_si128();
    for (std::size_t at = 0; at < whole; at += kDigestStep) {
        sum = add_products(sum, payload.data() + at, &key_[at / sizeof(std::uint64_t)]);
    }
    std::array<std::uint8_t, kDigestStep> rest{};
    std::ranges::copy(payload.subspan(whole), rest.begin());
    sum = add_products(sum, rest.data(), &key_[whole / sizeof(std::uint64_t)]);
    sum = _mm_add_epi64(sum, _mm_unpackhi_epi64(sum, sum));
    const std::uint64_t hash =
        static_cast<std::uint64_t>(_mm_cvtsi128_si64(sum)) + payload.size() * of_length_;
    return static_cast<std::uint32_t>(hash * factor_ >> 32) | 1;
}

}  // namespace posthaste::routing
