// SPDX-License-Identifier: BSD-3-Clause
// RingCell: the points of a ProviderRing that decide most keys in one range, in one cache line.
//
// Cells divide the ring into equal ranges. Each repeats the first points from the start of its
// range on, so neighbours overlap. A search gives the ring's own answer, or none.
#pragma once

#include <immintrin.h>

#include <array>
#include <bit>
#include <cstdint>
#include <span>

#include "routing/base/simd.h"
#include "routing/capability/provider_ring.h"

namespace posthaste::routing {

struct alignas(64) RingCell {
    static constexpr std::uint32_t kPoints = 12;
    static constexpr std::uint32_t kRowsMax = 256;
    static constexpr std::uint32_t kPerProvider = 3;

    std::array<std::uint32_t, kPoints> position;
    std::array<std::uint8_t, kPoints> row;
    std::uint32_t horizon;  // position of the next point
};

// The ring must not be empty, and its rows must be below kRowsMax.
void fill_cells(const ProviderRing& ring, std::span<RingCell> cells);

[[nodiscard]] inline const RingCell& cell_at(std::span<const RingCell> cells,
                                             std::uint32_t position) noexcept {
    return cells[scaled(position, static_cast<std::uint32_t>(cells.size()))];
}

// The point of a cell that is nearest to a key. Distances are divided by the largest factor, 64,
// so that they fit 32 bits.
struct CellMatch {
    std::size_t row;
    std::uint32_t distance;
    std::uint32_t reach;  // no point behind the cell is nearer
    std::uint32_t ties;   // not 0: another point is as near

    [[nodiscard]] bool is_winner() const noexcept { return ties == 0 && distance < reach; }
};

// As RingKey::distance(). The key is a reference, since vectors are filled faster from memory.
[[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline CellMatch match_cell(
    const RingCell& cell, const std::uint64_t& key) noexcept {
    using Eight = std::uint32_t __attribute__((vector_size(32)));
    const __m256i keys = _mm256_broadcastq_epi64(_mm_loadu_si64(&key));
    const auto position = Eight(_mm256_shuffle_epi32(keys, 0x00));
    const auto salt = Eight(_mm256_shuffle_epi32(keys, 0x55)) | 1;
    const auto first = Eight(load_256(&cell.position[0]));
    const auto last = Eight(load_256(&cell.position[4]));
    const auto to_first = __m256i((first - position) >> (~(first * salt >> 29) & 6));
    const auto to_last = __m256i((last - position) >> (~(last * salt >> 29) & 6));
    __m256i least = _mm256_min_epu32(to_first, to_last);
    least = _mm256_min_epu32(least, _mm256_permute4x64_epi64(least, 0x4e));
    least = _mm256_min_epu32(least, _mm256_shuffle_epi32(least, 0x4e));
    least = _mm256_min_epu32(least, _mm256_shuffle_epi32(least, 0xb1));
    const auto nearest = static_cast<std::uint32_t>(
        _mm256_movemask_ps(__m256(_mm256_cmpeq_epi32(least, to_first))) |
        _mm256_movemask_ps(__m256(_mm256_cmpeq_epi32(least, to_last))) << 4);
    return {.row = cell.row[_tzcnt_u64(nearest)],
            .distance = Eight(least)[0],
            .reach = (cell.horizon - RingKey(key).position) >> 6,
            .ties = nearest & (nearest - 1)};
}

// The winning row by the key's cell and the one at its horizon. RingPoint::kEnd: only the ring can
// tell.
[[nodiscard]] POSTHASTE_AVX2 std::uint32_t search_two_cells(std::span<const RingCell> cells,
                                                            std::uint64_t key) noexcept;

}  // namespace posthaste::routing
