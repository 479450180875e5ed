// SPDX-License-Identifier: BSD-3-Clause
#include "routing/policy/fragment_digest.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <random>

#include "routing/base/simd.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/route_table.h"

namespace posthaste::routing {

namespace {

// NH adds the products of pairs of words of 32 bits, each plus its word of the key.
constexpr std::size_t kDigestStep = 32;  // bytes

std::uint64_t sum_of_products(const std::uint8_t* bytes,
                              const std::uint64_t* key,
                              std::size_t steps) noexcept {
    std::uint64_t sum = 0;
    for (std::size_t pair = 0; pair < steps * kDigestStep / sizeof sum; ++pair) {
        std::uint64_t words = 0;
        std::memcpy(&words, bytes + pair * sizeof words, sizeof words);
        sum +=
            ((words + key[pair]) & UINT32_MAX) * (((words >> 32) + (key[pair] >> 32)) & UINT32_MAX);
    }
    return sum;
}

POSTHASTE_AVX2 std::uint64_t sum_of_products_avx2(const std::uint8_t* bytes,
                                                  const std::uint64_t* key,
                                                  std::size_t steps) noexcept {
    __m256i sums = _mm256_setzero_si256();
#pragma GCC unroll 4
    for (std::size_t at = 0; at < steps * kDigestStep; at += kDigestStep) {
        const __m256i words =
            // NOLINTNEXTLINE(bugprone-sizeof-expression): `at` counts bytes
            _mm256_add_epi32(load_256(bytes + at), load_256(key + at / sizeof *key));
        sums = _mm256_add_epi64(sums, _mm256_mul_epu32(words, _mm256_srli_epi64(words, 32)));
    }
    const __m128i two =
        _mm_add_epi64(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
    return static_cast<std::uint64_t>(
        _mm_cvtsi128_si64(_mm_add_epi64(two, _mm_unpackhi_epi64(two, two))));
}

}  // namespace

FragmentDigest::FragmentDigest()
    : sum_(RouteTable::has_avx2() ? sum_of_products_avx2 : sum_of_products),
      key_(65'536 / sizeof(std::uint64_t)) {
    const KeyHash::Key secret = KeyHash::random_key();
    std::seed_seq seeds(secret.words.begin(), secret.words.end());
    std::mt19937_64 generator(seeds);
    std::ranges::generate(key_, std::ref(generator));
    of_length_ = generator() | 1;
    factor_ = generator() | 1;
}

std::uint32_t FragmentDigest::of(std::span<const std::uint8_t> payload) const noexcept {
    const std::size_t steps = payload.size() / kDigestStep;
    std::uint64_t hash = payload.size() * of_length_ + sum_(payload.data(), key_.data(), steps);
    if (const auto rest = payload.subspan(steps * kDigestStep); !rest.empty()) {
        std::array<std::uint8_t, kDigestStep> padded{};
        std::ranges::copy(rest, padded.begin());
        hash += sum_(padded.data(), &key_[steps * kDigestStep / sizeof hash], 1);
    }
    return static_cast<std::uint32_t>(hash * factor_ >> 32) | 1;
}

}  // namespace posthaste::routing
