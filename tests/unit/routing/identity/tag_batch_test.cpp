// SPDX-License-Identifier: BSD-3-Clause
// The reference is libcrypto's SipHash.
#include "routing/identity/tag_batch.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <functional>
#include <random>
#include <vector>

#include "routing/identity/sip_vectors.h"
#include "routing/identity/tag_hash.h"

using posthaste::routing::kAuthTagAt;
using posthaste::routing::TagBatch;
using posthaste::routing::TagHash;

namespace {

// The code for AVX-512, in vectors that the compiler divides.
struct PortableWideBatch {
    void set(unsigned number, const TagBatch::Item& item) { items[number] = item; }

    [[nodiscard]] std::uint64_t verify(std::uint64_t numbers) const {
        namespace sip = posthaste::routing::sip;
        return sip::verify<sip::Eight>(items.data(), numbers);
    }

    std::array<TagBatch::Item, TagBatch::kMax> items{};
};

// Each message has a buffer of its own length, so that a sanitizer sees a byte too far.
template <typename Batch>
void expect_verdicts_of_libcrypto(Batch batch) {
    std::mt19937_64 random(7);
    TagHash hash;
    for (unsigned round = 0; round < 200; ++round) {
        std::vector<std::vector<std::uint8_t>> messages(TagBatch::kMax);
        const std::uint64_t asked = random() >> round % 64;
        const std::uint64_t spread = round % 3 == 0 ? 1 : round % 3 == 1 ? 40 : 2'500;
        std::uint64_t right = 0;
        for (unsigned i = 0; i < TagBatch::kMax; ++i) {
            std::vector<std::uint8_t>& message = messages[i];
            message.resize(80 + round % 17 + random() % spread);
            TagBatch::Item item{{}, message.data(), static_cast<std::uint32_t>(message.size())};
            std::ranges::generate(item.key, std::ref(random));
            std::ranges::generate(message, std::ref(random));
            std::memset(&message[kAuthTagAt], 0, sizeof(std::uint64_t));
            hash.begin(item.key);
            hash.add(message);
            const std::uint64_t tag = hash.end();
            std::memcpy(&message[kAuthTagAt], &tag, sizeof tag);
            if (random() % 4 == 0) {
                const bool at_end = random() % 2 == 0;
                message[at_end ? message.size() - 1 : random() % message.size()] ^= 1U << i % 8;
            } else {
                right |= std::uint64_t{1} << i;
            }
            batch.set(i, item);
        }
        ASSERT_EQ(batch.verify(asked), right & asked) << "round " << round;
    }
}

}  // namespace

TEST(tag_batch, with_avx2_agrees_with_libcrypto) {
    if (!__builtin_cpu_supports("avx2")) {
        GTEST_SKIP() << "this CPU has no AVX2";
    }
    expect_verdicts_of_libcrypto(TagBatch(TagBatch::Isa::avx2));
    expect_verdicts_of_libcrypto(TagBatch(TagBatch::Isa::avx2, false));
}

TEST(tag_batch, with_avx512_agrees_with_libcrypto) {
    if (TagBatch::best_isa() != TagBatch::Isa::avx512) {
        GTEST_SKIP() << "this CPU has no AVX-512";
    }
    expect_verdicts_of_libcrypto(TagBatch(TagBatch::Isa::avx512));
}

TEST(tag_batch, sixteen_at_once_agree_with_libcrypto_on_any_cpu) {
    expect_verdicts_of_libcrypto(PortableWideBatch{});
}
