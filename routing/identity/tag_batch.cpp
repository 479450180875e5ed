// SPDX-License-Identifier: BSD-3-Clause
// SipHash-2-4 (Aumasson and Bernstein 2012), with one message in each 64-bit element of a vector.
// The code uses the compiler's generic vectors, and is inlined into one function for each
// instruction set.
#include "routing/identity/tag_batch.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "routing/base/simd.h"
#include "routing/identity/tag_hash.h"

namespace posthaste::routing {

namespace {

#define POSTHASTE_INLINED [[gnu::always_inline]] inline

using Two = std::uint64_t __attribute__((vector_size(16)));
using Four = std::uint64_t __attribute__((vector_size(32)));
using SignedFour = std::int64_t __attribute__((vector_size(32)));
using Halves = std::uint32_t __attribute__((vector_size(32)));
using Octets = std::uint8_t __attribute__((vector_size(32)));
using Item = TagBatch::Item;
using Isa = TagBatch::Isa;

constexpr unsigned kWidth = 4;            // messages in a vector
constexpr unsigned kAtOnce = 2 * kWidth;  // two vectors keep the CPU's units busy
constexpr std::uint32_t kTagPair = 64;    // offset of the two words that the tag lies in
static_assert(kAuthTagAt == kTagPair + 2 && kAuthTagBytes == 8);

POSTHASTE_INLINED std::uint64_t word_at(const std::uint8_t* bytes) noexcept {
    std::uint64_t word;
    std::memcpy(&word, bytes, sizeof word);
    return word;
}

// The bytes after the last whole word, and the length.
POSTHASTE_INLINED std::uint64_t last_word(const Item& item) noexcept {
    const std::uint64_t end = word_at(item.message + item.bytes - 8);
    return end >> 8 >> (56 - item.bytes % 8 * 8) | std::uint64_t{item.bytes} << 56;
}

// Loads two words from each of four places.
POSTHASTE_INLINED void transpose(const std::array<const std::uint8_t*, kWidth>& from,
                                 Four& first,
                                 Four& second) noexcept {
    Two two[kWidth];
    for (unsigned i = 0; i < kWidth; ++i) {
        std::memcpy(&two[i], from[i], sizeof(Two));
    }
    const Four even = __builtin_shufflevector(two[0], two[2], 0, 1, 2, 3);
    const Four odd = __builtin_shufflevector(two[1], two[3], 0, 1, 2, 3);
    first = __builtin_shufflevector(even, odd, 0, 4, 2, 6);
    second = __builtin_shufflevector(even, odd, 1, 5, 3, 7);
}

// The state of four hashes.
template <Isa kIsa>
struct SipState {
    Four a, b, c, d;

    // AVX2 has no rotation, but moves whole bytes in one instruction.
    template <unsigned kBits>
    POSTHASTE_INLINED static void rotate(Four& x) noexcept {
        if constexpr (kBits == 32) {
            const auto halves = reinterpret_cast<Halves>(x);
            x = reinterpret_cast<Four>(
                __builtin_shufflevector(halves, halves, 1, 0, 3, 2, 5, 4, 7, 6));
        } else if constexpr (kBits == 16 && kIsa == Isa::avx2) {
            const auto bytes = reinterpret_cast<Octets>(x);
            // clang-format off
            x = reinterpret_cast<Four>(__builtin_shufflevector(bytes, bytes,
                6, 7, 0, 1, 2, 3, 4, 5, 14, 15, 8, 9, 10, 11, 12, 13,
                22, 23, 16, 17, 18, 19, 20, 21, 30, 31, 24, 25, 26, 27, 28, 29));
            // clang-format on
        } else {
            x = x << kBits | x >> (64 - kBits);
        }
    }

    POSTHASTE_INLINED void begin(const Item* const* four) noexcept {
        transpose(
            {four[0]->key.data(), four[1]->key.data(), four[2]->key.data(), four[3]->key.data()},
            a,
            b);
        c = a ^ 0x6c7967656e657261;
        d = b ^ 0x7465646279746573;
        a ^= 0x736f6d6570736575;
        b ^= 0x646f72616e646f6d;
    }

    POSTHASTE_INLINED void round() noexcept {
        a += b;
        c += d;
        rotate<13>(b);
        rotate<16>(d);
        b ^= a;
        d ^= c;
        rotate<32>(a);
        c += b;
        a += d;
        rotate<17>(b);
        rotate<21>(d);
        b ^= c;
        d ^= a;
        rotate<32>(c);
    }
};

// kVectors times four messages.
template <Isa kIsa, unsigned kVectors>
class SipGroup {
  public:
    POSTHASTE_INLINED explicit SipGroup(const Item* const* items) noexcept : items_(items) {
        for (unsigned v = 0; v < kVectors; ++v) {
            state_[v].begin(items + v * kWidth);
        }
    }

    // Returns a bit for each message whose tag is right.
    POSTHASTE_INLINED unsigned verify() noexcept {
        std::uint32_t least = ~0U;
        std::uint32_t most = 0;
        for (unsigned i = 0; i < kVectors * kWidth; ++i) {
            least = std::min(least, items_[i]->bytes);
            most = std::max(most, items_[i]->bytes);
        }
        std::uint32_t at = 0;
        for (; at + 16 <= least; at += 16) {
            add_pair(at);
        }
        for (; at + 8 <= most; at += 8) {
            add_where_left(at);
        }
        return end();
    }

  private:
    POSTHASTE_INLINED void rounds(unsigned count) noexcept {
        for (unsigned i = 0; i < count; ++i) {
            for (SipState<kIsa>& state : state_) {
                state.round();
            }
        }
    }

    POSTHASTE_INLINED void add(const Four* words) noexcept {
        for (unsigned v = 0; v < kVectors; ++v) {
            state_[v].d ^= words[v];
        }
        rounds(2);
        for (unsigned v = 0; v < kVectors; ++v) {
            state_[v].a ^= words[v];
        }
    }

    // Adds two words that all messages have. The tag counts as zero.
    POSTHASTE_INLINED void add_pair(std::uint32_t at) noexcept {
        Four first[kVectors];
        Four second[kVectors];
        for (unsigned v = 0; v < kVectors; ++v) {
            const Item* const* const four = items_ + v * kWidth;
            transpose({four[0]->message + at,
                       four[1]->message + at,
                       four[2]->message + at,
                       four[3]->message + at},
                      first[v],
                      second[v]);
        }
        if (at == kTagPair) {
            for (unsigned v = 0; v < kVectors; ++v) {
                given_[v] = first[v] >> 16 | second[v] << 48;
                first[v] &= 0xffff;
                second[v] &= ~std::uint64_t{0xffff};
            }
        }
        add(first);
        add(second);
    }

    // Adds a word to the messages that are long enough.
    POSTHASTE_INLINED void add_where_left(std::uint32_t at) noexcept {
        Four words[kVectors];
        SipState<kIsa> before[kVectors];
        for (unsigned v = 0; v < kVectors; ++v) {
            const Item* const* const four = items_ + v * kWidth;
            std::array<std::uint64_t, kWidth> word;
            for (unsigned i = 0; i < kWidth; ++i) {
                word[i] = word_at(four[i]->message + std::min(at, four[i]->bytes - 8));
            }
            words[v] =
                __builtin_shufflevector(Two{word[0], word[1]}, Two{word[2], word[3]}, 0, 1, 2, 3);
            before[v] = state_[v];
        }
        add(words);
        for (unsigned v = 0; v < kVectors; ++v) {
            const Item* const* const four = items_ + v * kWidth;
            const SignedFour ended =
                SignedFour{four[0]->bytes, four[1]->bytes, four[2]->bytes, four[3]->bytes} <
                std::int64_t{at + 8};
            state_[v].a = ended ? before[v].a : state_[v].a;
            state_[v].b = ended ? before[v].b : state_[v].b;
            state_[v].c = ended ? before[v].c : state_[v].c;
            state_[v].d = ended ? before[v].d : state_[v].d;
        }
    }

    POSTHASTE_INLINED unsigned end() noexcept {
        Four words[kVectors];
        for (unsigned v = 0; v < kVectors; ++v) {
            const Item* const* const four = items_ + v * kWidth;
            words[v] = Four{
                last_word(*four[0]), last_word(*four[1]), last_word(*four[2]), last_word(*four[3])};
        }
        add(words);
        for (SipState<kIsa>& state : state_) {
            state.c ^= 0xff;
        }
        rounds(4);
        unsigned right = 0;
        for (unsigned v = 0; v < kVectors; ++v) {
            const Four wrong = state_[v].a ^ state_[v].b ^ state_[v].c ^ state_[v].d ^ given_[v];
            for (unsigned i = 0; i < kWidth; ++i) {
                right |= (wrong[i] == 0 ? 1U : 0U) << (v * kWidth + i);
            }
        }
        return right;
    }

    const Item* const* items_;
    SipState<kIsa> state_[kVectors];
    Four given_[kVectors] = {};  // the tags in the messages
};

// `items` has kAtOnce elements. Those from `count` on repeat others.
template <Isa kIsa>
POSTHASTE_INLINED unsigned verify_group(const Item* const* items, unsigned count) noexcept {
    return count <= kWidth ? SipGroup<kIsa, 1>(items).verify() : SipGroup<kIsa, 2>(items).verify();
}

POSTHASTE_AVX2 unsigned verify_avx2(const Item* const* items, unsigned count) noexcept {
    return verify_group<Isa::avx2>(items, count);
}

__attribute__((target("avx2,bmi,bmi2,avx512f,avx512vl"))) unsigned verify_avx512(
    const Item* const* items, unsigned count) noexcept {
    return verify_group<Isa::avx512>(items, count);
}

#undef POSTHASTE_INLINED

}  // namespace

TagBatch::Isa TagBatch::best_isa() noexcept {
    return __builtin_cpu_supports("avx512vl") ? Isa::avx512 : Isa::avx2;
}

std::uint64_t TagBatch::verify(std::uint64_t numbers) const noexcept {
    // A group takes as long as its longest message, so the messages are sorted by length.
    std::array<std::uint64_t, 64> of_length;
    std::uint64_t lengths = 0;
    for (std::uint64_t left = numbers; left != 0; left &= left - 1) {
        const unsigned length = std::min(items_[std::countr_zero(left)].bytes / 32, 63U);
        const std::uint64_t others = (lengths >> length & 1) != 0 ? of_length[length] : 0;
        of_length[length] = others | (left & -left);
        lengths |= std::uint64_t{1} << length;
    }
    std::array<const Item*, kMax + kAtOnce> sorted;
    unsigned count = 0;
    for (; lengths != 0; lengths &= lengths - 1) {
        for (std::uint64_t left = of_length[std::countr_zero(lengths)]; left != 0;
             left &= left - 1) {
            sorted[count++] = &items_[std::countr_zero(left)];
        }
    }
    std::uint64_t right = numbers;
    for (unsigned first = 0; first < count; first += kAtOnce) {
        const unsigned size = std::min(count - first, kAtOnce);
        std::fill(&sorted[first + size], &sorted[first + kAtOnce], sorted[first]);
        const unsigned good =
            (isa_ == Isa::avx512 ? verify_avx512 : verify_avx2)(&sorted[first], size);
        for (unsigned bad = ~good & ((1U << size) - 1); bad != 0; bad &= bad - 1) {
            right &= ~(std::uint64_t{1} << (sorted[first + std::countr_zero(bad)] - items_.data()));
        }
    }
    return right;
}

}  // namespace posthaste::routing
