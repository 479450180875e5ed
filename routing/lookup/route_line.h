// SPDX-License-Identifier: BSD-3-Clause
// RouteLine: a cache line of the RouteTable, and how readers find an id in it. Two ids with their
// next hops and entry numbers, and two overflow bits. route_table.h describes the rules that keep
// readers safe without a lock.
//
// There are a scalar and an AVX2 variant. Both read the numbers before the ids. The acquire load
// makes the compiler keep this order, and x86 does not reorder loads. AVX-512 has no advantage: the
// two ids of a line fill an AVX2 register. All functions are inlined into the code for one
// instruction set.
#pragma once

#include <immintrin.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <cstring>

#include "routing/base/agent_id.h"
#include "routing/base/simd.h"
#include "routing/frame/next_hop.h"

namespace posthaste::routing {

struct alignas(64) RouteLine {
    static constexpr unsigned kSlots = 2;  // ids per line
    static constexpr std::uint32_t kNone = 0;
    static constexpr std::uint32_t kNumberMax = (1U << 27) - 1;

    // From the low bits up: the slot's entry number, the overflow bit kAway, and NextHop::where().
    // kAway: an id of this home line whose hash selects this slot lies in another line, or in
    // rte_hash only.
    using Word = std::uint32_t;
    static constexpr Word kAway = 1U << 27;
    static constexpr unsigned kWhereShift = 28;

    std::array<AgentId, kSlots> id;
    std::array<std::array<std::uint32_t, NextHop::kWords>, kSlots> hop;
    std::array<Word, kSlots> word;

    [[nodiscard]] std::uint32_t number(unsigned slot) const noexcept {
        return word[slot] & kNumberMax;
    }

    // The slot that holds the overflow bit for ids with this hash.
    [[nodiscard]] static unsigned away_slot(std::uint64_t hash) noexcept {
        return static_cast<unsigned>(hash & 1);
    }

    // --- readers ---
    // Both slots' words, in one load. Must come before all other loads from the line.
    [[nodiscard]] std::uint64_t words() const noexcept {
        return load<std::uint64_t>(word.data(), std::memory_order_acquire);
    }

    [[nodiscard]] static Word word_of(std::uint64_t words, unsigned slot) noexcept {
        return static_cast<Word>(words >> slot * 32);
    }

    // Whether an id with this home line and hash may lie in another line.
    [[nodiscard]] static bool is_away(std::uint64_t words, std::uint64_t hash) noexcept {
        return (word_of(words, away_slot(hash)) & kAway) != 0;
    }

    // Masks out freed slots, which may still contain an id that is now in the other slot.
    [[nodiscard]] static unsigned live_halves(std::uint64_t words) noexcept {
        unsigned halves = 0;
        for (unsigned slot = 0; slot < kSlots; ++slot) {
            halves |= (word_of(words, slot) & kNumberMax) != kNone ? 3U << 2 * slot : 0;
        }
        return halves;
    }

    // A bit for each 8-byte half of the line's ids that is the same in `wanted`.
    [[nodiscard]] unsigned compare_scalar(const AgentId& wanted) const noexcept {
        std::uint64_t half[2];
        std::memcpy(half, wanted.bytes.data(), sizeof half);
        unsigned halves = 0;
        for (unsigned i = 0; i < 2 * kSlots; ++i) {
            const std::uint8_t* const at = id.front().bytes.data() + sizeof half[0] * i;
            const auto here = load<std::uint64_t>(at, std::memory_order_relaxed);
            halves |= here == half[i % 2] ? 1U << i : 0;
        }
        return halves;
    }

    [[nodiscard]] POSTHASTE_AVX2 unsigned compare_avx2(const AgentId& wanted) const noexcept {
        const __m128i one = _mm_loadu_si128(reinterpret_cast<const __m128i*>(&wanted));
        const __m256i same =
            _mm256_cmpeq_epi64(_mm256_load_si256(reinterpret_cast<const __m256i*>(this)),
                               _mm256_broadcastsi128_si256(one));
        return static_cast<unsigned>(_mm256_movemask_pd(_mm256_castsi256_pd(same)));
    }

    void copy_scalar(unsigned slot, NextHop& to) const noexcept {
        for (unsigned i = 0; i < NextHop::kWords; ++i) {
            to.word_[i] = load<std::uint32_t>(&hop[slot][i], std::memory_order_acquire);
        }
    }

    // Copies 16 bytes. The last four do not belong to the next hop and are overwritten afterwards.
    POSTHASTE_AVX2 void copy_avx2(unsigned slot, NextHop& to) const noexcept {
        const auto* const from = reinterpret_cast<const __m128i*>(&hop[slot]);
        _mm_storeu_si128(reinterpret_cast<__m128i*>(&to), _mm_loadu_si128(from));
    }

    static constexpr decltype(&RouteLine::copy_scalar) kNoCopy = nullptr;

    // Takes the result of a comparison, and gives the id's number and next hop. False: the id is
    // not in this line. It may be in another one, or its slot was freed just now. kCopy null: the
    // next hop is not needed.
    template <auto kCopy>
    [[nodiscard, gnu::always_inline]] inline bool settle(std::uint64_t words,
                                                         unsigned halves,
                                                         std::uint64_t hash,
                                                         std::uint32_t& number,
                                                         NextHop* to) const noexcept {
        const unsigned shift = kShift[halves];
        const Word found = static_cast<Word>(words >> shift) & kKeep[halves];
        number = found & kNumberMax;
        if (number != kNone) [[likely]] {
            if constexpr (kCopy != nullptr) {
                copy_hop<kCopy>(shift / 32, found, *to);
            }
            return true;
        }
        if constexpr (kCopy != nullptr) {
            to->where_ = NextHop::kElsewhere;
        }
        return kKeep[halves] == 0 && !is_away(words, hash);
    }

    // A copy of a slot, without the id.
    struct Copy {
        __m128i addresses;  // the words of the next hop in the first twelve bytes
        Word word;
        const Word* origin;  // of `word`

        [[nodiscard]] std::uint32_t number() const noexcept { return word & kNumberMax; }

        [[nodiscard]] std::uint32_t where() const noexcept { return word >> kWhereShift; }

        [[nodiscard]] NextHop hop() const noexcept { return NextHop::of(addresses, where()); }

        // Whether the slot has not changed since it was copied.
        [[nodiscard]] bool is_current() const noexcept {
            return load<Word>(origin, std::memory_order_relaxed) == word;
        }
    };

    // For code that looks up one id at a time. False: the id is not in this line, or its slot is
    // being changed.
    [[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline bool find_here(
        const AgentId& wanted, Copy& copy) const noexcept {
        const std::uint64_t both = words();
        const unsigned halves = compare_avx2(wanted);
        const unsigned slot = halves >> 3;
        copy.origin = &word[slot];
        copy.word = word_of(both, slot);
        copy.addresses = _mm_loadu_si128(reinterpret_cast<const __m128i*>(&hop[slot]));
        std::atomic_signal_fence(std::memory_order_acquire);  // as in copy_hop()
        // Bits 3 and 12: both halves of one slot match.
        if ((0x1008U >> halves & 1) == 0 || copy.number() == kNone) [[unlikely]] {
            return false;
        }
        return __builtin_expect(copy.is_current(), true);
    }

  private:
    template <typename T>
    [[nodiscard]] static T load(const void* at, std::memory_order order) noexcept {
        auto* const value = const_cast<T*>(static_cast<const T*>(at));
        return std::atomic_ref<T>(*value).load(order);
    }

    // Copies the next hop of a slot whose word was `before` before. If the writer has changed it
    // meanwhile, the result is not_inlined().
    template <auto kCopy>
    [[gnu::always_inline]] inline void copy_hop(unsigned slot,
                                                Word before,
                                                NextHop& to) const noexcept {
        (this->*kCopy)(slot, to);
        std::atomic_signal_fence(std::memory_order_acquire);  // for copy_avx2(); enough on x86
        const bool same = load<Word>(&word[slot], std::memory_order_relaxed) == before;
        to.where_ = same ? before >> kWhereShift : NextHop::kElsewhere;
    }

    // Indexed by the result of a comparison. kShift: shift to the word of the matching slot.
    // kKeep: 0 if no id matches.
    static constexpr unsigned kCombinations = 1U << 2 * kSlots;

    static constexpr auto kShift = [] {
        std::array<std::uint8_t, kCombinations> shift{};
        for (unsigned halves = 0; halves < kCombinations; ++halves) {
            shift[halves] = halves >> 2 == 3 ? 32 : 0;
        }
        return shift;
    }();

    static constexpr auto kKeep = [] {
        std::array<Word, kCombinations> keep{};
        for (unsigned halves = 0; halves < kCombinations; ++halves) {
            keep[halves] = halves >> 2 == 3 || (halves & 3) == 3 ? ~Word{0} : 0;
        }
        return keep;
    }();
};

static_assert(sizeof(RouteLine) == 64);

}  // namespace posthaste::routing
