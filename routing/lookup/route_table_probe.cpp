// SPDX-License-Identifier: BSD-3-Clause
// The readers' part of RouteTable: a pipeline that prefetches lines and then compares ids.
#include <immintrin.h>
#include <rte_prefetch.h>

#include <algorithm>

#include "routing/base/check.h"
#include "routing/base/thread_sanitizer.h"
#include "routing/lookup/route_table.h"

namespace posthaste::routing {

namespace {

// Ids per pipeline step: hashed, prefetched or compared together.
constexpr std::size_t kStep = 32;

// Distance between prefetch and comparison. Lines are prefetched into L2, which can fetch more
// lines at once than L1 with its 16 fill buffers. On a Xeon with 160 ns per random line of 128 MB,
// 256 ids at once take 6.5 ns each with L2 prefetches, and 8.9 ns with L1 prefetches. Steps of 8
// and 16 ids are slower, because a comparison that waits delays the following prefetches.
constexpr std::size_t kIdsAhead = 64;

// Ring of prefetched lines. The size is a power of two.
constexpr std::size_t kLines = 128;
static_assert(kLines >= kIdsAhead + kStep);

// Ids outside their home line that are searched together.
constexpr std::size_t kRestMax = 64;

}  // namespace

// The lookup loop. It is compiled once per instruction set, with a different comparison.
struct RouteTable::Probe {
    const RouteTable& table;
    std::span<const AgentId* const> ids;
    std::uint64_t* hashes;
    Hashes are;

    // Lines of the last ids that were prefetched, by index.
    using Lines = std::array<const Line*, kLines>;

    // Computes the hashes of kStep ids from `first` on and prefetches their lines, while earlier
    // lines are still being fetched.
    void ask(std::size_t first, Lines& lines) const noexcept {
        const std::size_t count = std::min(kStep, ids.size() - first);
        if (are == Hashes::wanted) {
            table.hash_->hash_bulk(ids.subspan(first, count), hashes + first);
        }
        const Line** const line = lines.data() + first % kLines;
        home_lines(hashes + first, line, count);
        if (are != Hashes::announced) {
            for (std::size_t i = 0; i < count; ++i) {
                rte_prefetch1(line[i]);
            }
        }
    }

    // home_of() for several hashes, two at a time.
    void home_lines(const std::uint64_t* hash,
                    const Line** line,
                    std::size_t count) const noexcept {
        static_assert(sizeof(Line) == 64);
        const __m128i homes = _mm_set1_epi64x(table.lines_count_);
        const __m128i base = _mm_set1_epi64x(reinterpret_cast<std::intptr_t>(table.lines_));
        std::size_t i = 0;
        for (; i + 2 <= count; i += 2) {
            const __m128i two = _mm_loadu_si128(reinterpret_cast<const __m128i*>(hash + i));
            const __m128i home = _mm_srli_epi64(_mm_mul_epu32(_mm_srli_epi64(two, 32), homes), 32);
            const __m128i address = _mm_add_epi64(base, _mm_slli_epi64(home, 6));
            _mm_storeu_si128(reinterpret_cast<__m128i*>(line + i), address);
        }
        if (i < count) {
            line[i] = table.lines_ + table.home_of(hash[i]);
        }
    }

    // Looks up one id in all lines where it may be.
    template <auto kCopy>
    [[nodiscard, gnu::always_inline]] inline std::uint32_t search(const AgentId& id,
                                                                  std::uint64_t hash,
                                                                  NextHop* hop) const noexcept {
        const std::uint32_t home = table.home_of(hash);
        const bool away = Line::is_away(table.lines_[home].words(), hash);
        std::uint32_t number = kNone;
        for (std::uint32_t step = 0; step < (away ? kGroup : 1); ++step) {
            const Line& line = table.lines_[home ^ step];
            const std::uint64_t words = line.words();
            const unsigned halves = line.compare_scalar(id) & Line::live_halves(words);
            static_cast<void>(line.settle<kCopy>(words, halves, hash, number, hop));
            if (number != kNone) {
                return number;
            }
        }
        return away ? kInOverflow : kNone;
    }

    struct Work {
        const Line* const* lines;
        const AgentId* const* ids;
        const std::uint64_t* hashes;
        std::uint32_t* numbers;
        NextHop* hops;        // null: not needed
        std::uint32_t* rest;  // receives the indexes, plus `first`, of unresolved ids
        std::uint32_t first;
        std::size_t count;
    };

    // Inlined into the code for each instruction set, with its comparison.
    template <auto kCompare, auto kCopy>
    [[nodiscard, gnu::always_inline]] static inline std::size_t probe_by(
        const Work& work) noexcept {
        const Line* const* __restrict const lines = work.lines;
        const AgentId* const* __restrict const ids = work.ids;
        const std::uint64_t* __restrict const hashes = work.hashes;
        std::uint32_t* __restrict const numbers = work.numbers;
        NextHop* __restrict const hops = work.hops;
        std::uint32_t* __restrict const rest = work.rest;
        const std::size_t count = work.count;
        std::size_t rest_count = 0;
        for (std::size_t i = 0; i < count; ++i) {
            const std::uint64_t words = lines[i]->words();
            const unsigned halves = (lines[i]->*kCompare)(*ids[i]);
            NextHop* const hop = kCopy != nullptr ? hops + i : nullptr;
            if (!lines[i]->settle<kCopy>(words, halves, hashes[i], numbers[i], hop)) [[unlikely]] {
                rte_prefetch0(beside(lines[i]));
                rest[rest_count++] = work.first + static_cast<std::uint32_t>(i);
            }
        }
        return rest_count;
    }

    static std::size_t probe_scalar(const Work& work) noexcept {
        return work.hops != nullptr ? probe_by<&Line::compare_scalar, &Line::copy_scalar>(work)
                                    : probe_by<&Line::compare_scalar, Line::kNoCopy>(work);
    }

    POSTHASTE_AVX2 static std::size_t probe_avx2(const Work& work) noexcept {
        return work.hops != nullptr ? probe_by<&Line::compare_avx2, &Line::copy_avx2>(work)
                                    : probe_by<&Line::compare_avx2, Line::kNoCopy>(work);
    }

    [[nodiscard]] static std::size_t probe(Isa isa, const Work& work) noexcept {
        return isa == Isa::avx2 ? probe_avx2(work) : probe_scalar(work);
    }

    // Most ids outside their home line are in the neighbouring line, which has been prefetched.
    template <auto kCopy>
    [[nodiscard, gnu::noinline]] std::size_t search_rest(std::span<const std::uint32_t> rest,
                                                         std::uint32_t* numbers,
                                                         NextHop* hops) const noexcept {
        std::size_t asks = 0;
        for (const std::uint32_t i : rest) {
            NextHop* const hop = kCopy != nullptr ? hops + i : nullptr;
            numbers[i] = search<kCopy>(*ids[i], hashes[i], hop);
            asks += numbers[i] == kInOverflow ? 1 : 0;
        }
        return asks;
    }

    [[nodiscard]] std::size_t settle_rest(std::span<const std::uint32_t> rest,
                                          std::uint32_t* numbers,
                                          NextHop* hops) const noexcept {
        return hops != nullptr ? search_rest<&Line::copy_scalar>(rest, numbers, hops)
                               : search_rest<Line::kNoCopy>(rest, numbers, nullptr);
    }

    // Returns how many results are kInOverflow.
    [[nodiscard]] std::size_t run(Isa isa, std::uint32_t* numbers, NextHop* hops) const noexcept {
        std::size_t asks = 0;
        Lines lines;
        std::array<std::uint32_t, kRestMax> rest;
        std::size_t rest_count = 0;
        for (std::size_t at = 0; at < ids.size() + kIdsAhead; at += kStep) {
            if (at < ids.size()) {
                ask(at, lines);
            }
            if (at < kIdsAhead) {
                continue;
            }
            const std::size_t first = at - kIdsAhead;
            if (rest_count + kStep > kRestMax) [[unlikely]] {
                asks += settle_rest({rest.data(), rest_count}, numbers, hops);
                rest_count = 0;
            }
            rest_count += probe(isa,
                                {lines.data() + first % kLines,
                                 ids.data() + first,
                                 hashes + first,
                                 numbers + first,
                                 hops != nullptr ? hops + first : nullptr,
                                 rest.data() + rest_count,
                                 static_cast<std::uint32_t>(first),
                                 std::min(kStep, ids.size() - first)});
        }
        if (rest_count != 0) {
            asks += settle_rest({rest.data(), rest_count}, numbers, hops);
        }
        return asks;
    }
};

bool RouteTable::has_avx2() noexcept {
    return !kUnderThreadSanitizer && __builtin_cpu_supports("avx2") != 0 &&
           __builtin_cpu_supports("bmi") != 0 && __builtin_cpu_supports("bmi2") != 0;
}

std::size_t RouteTable::lookup(std::span<const AgentId* const> ids,
                               std::uint64_t* hashes,
                               Hashes are,
                               std::uint32_t* numbers,
                               NextHop* hops) const noexcept {
    return lookup_by(isa_, ids, hashes, are, numbers, hops);
}

std::size_t RouteTable::lookup_by(Isa isa,
                                  std::span<const AgentId* const> ids,
                                  std::uint64_t* hashes,
                                  Hashes are,
                                  std::uint32_t* numbers,
                                  NextHop* hops) const noexcept {
    return Probe{*this, ids, hashes, are}.run(isa, numbers, hops);
}

std::uint32_t RouteTable::lookup_one(const AgentId& id, std::uint64_t hash) const noexcept {
    const Line& line = *home(hash);
    const std::uint64_t words = line.words();
    std::uint32_t number = kNone;
    const unsigned halves = line.compare_scalar(id);
    if (line.settle<Line::kNoCopy>(words, halves, hash, number, nullptr)) [[likely]] {
        return number;
    }
    return Probe{*this, {}, nullptr, Hashes::given}.search<Line::kNoCopy>(id, hash, nullptr);
}

POSTHASTE_AVX2 bool RouteTable::find_beyond(const RouteLine* home,
                                            const AgentId& id,
                                            RouteLine::Copy& copy) noexcept {
    const std::uint64_t words = home->words();
    if (!Line::is_away(words, 0) && !Line::is_away(words, 1)) {
        return false;
    }
    const std::size_t place = reinterpret_cast<std::uintptr_t>(home) % kAlignment / sizeof(Line);
    for (std::size_t step = 1; step < kGroup; ++step) {
        if ((home - place)[place ^ step].find_here(id, copy)) {
            return true;
        }
    }
    return false;
}

}  // namespace posthaste::routing
