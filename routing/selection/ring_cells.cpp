// SPDX-License-Identifier: BSD-3-Clause
#include "routing/selection/ring_cells.h"

#include <algorithm>
#include <vector>

namespace posthaste::routing {

void fill_cells(const ProviderRing& ring, std::span<RingCell> cells) {
    // Both continue cyclically.
    std::vector<std::uint32_t> positions(ring.count() + RingCell::kPoints + 1);
    std::vector<std::uint8_t> rows(positions.size());
    std::vector<std::uint32_t> points_in(cells.size());
    std::size_t at = 0;
    ring.for_each([&](const RingPoint& point) {
        ++points_in[scaled(point.position, static_cast<std::uint32_t>(cells.size()))];
        positions[at] = point.position;
        rows[at++] = static_cast<std::uint8_t>(point.provider);
    });
    for (; at < positions.size(); ++at) {
        positions[at] = positions[at - ring.count()];
        rows[at] = rows[at - ring.count()];
    }
    for (std::size_t i = 0, first = 0; i < cells.size(); first += points_in[i++]) {
        RingCell& cell = cells[i];
        std::copy_n(&positions[first], RingCell::kPoints, cell.position.begin());
        std::copy_n(&rows[first], RingCell::kPoints, cell.row.begin());
        cell.horizon = positions[first + RingCell::kPoints];
        if (points_in[i] > RingCell::kPoints) {
            cell.position.fill(0);  // a key may lie behind the horizon, so every match is a tie
        }
    }
}

POSTHASTE_AVX2 std::uint32_t search_two_cells(std::span<const RingCell> cells,
                                              std::uint64_t key) noexcept {
    const RingCell& home = cell_at(cells, RingKey(key).position);
    const CellMatch near = match_cell(home, key);
    const CellMatch far = match_cell(cell_at(cells, home.horizon), key);
    const CellMatch& best = near.distance < far.distance ? near : far;
    const bool is_tie =
        (near.ties | far.ties) != 0 || (near.distance == far.distance && near.row != far.row);
    return !is_tie && best.distance < std::max(near.reach, far.reach)
               ? static_cast<std::uint32_t>(best.row)
               : RingPoint::kEnd;
}

}  // namespace posthaste::routing
