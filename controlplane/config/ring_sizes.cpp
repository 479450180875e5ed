// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/ring_sizes.h"

#include <algorithm>
#include <bit>

namespace posthaste::controlplane {
namespace {

constexpr std::uint64_t kBudgetedRingMin = 511;  // a punt ring of the default size
constexpr std::uint64_t kResolutionRings = 3;    // see dataplane::is_resolution()

std::uint64_t ring_capacity(std::uint64_t wanted) {
    return std::bit_ceil(wanted + 1) - 1;
}

// The frames that this many rings may hold together.
std::uint64_t budgeted_total(std::uint64_t rings, std::uint64_t capacity, std::uint64_t budget) {
    return std::min(rings * capacity, std::max(budget, rings * kBudgetedRingMin));
}

// The largest capacity with which the rings stay within `total`.
std::uint32_t capacity_within(std::uint64_t rings, std::uint64_t total) {
    return rings == 0 ? 0 : static_cast<std::uint32_t>(std::bit_floor(total / rings + 1) - 1);
}

}  // namespace

RingSizes ring_sizes(const DataplaneConfig& dataplane) {
    const std::uint64_t workers = dataplane.workers;
    const std::uint64_t budget = dataplane.ring_budget == 0 ? UINT32_MAX : dataplane.ring_budget;
    const std::uint64_t punt = ring_capacity(dataplane.punt_ring);
    const std::uint64_t inject = ring_capacity(dataplane.inject_ring);
    const std::uint64_t resolution = budgeted_total(workers, punt, budget);
    const std::uint64_t further =
        budgeted_total(workers - 1, inject, budget - std::min(budget, inject));
    // Path replies and VRRP advertisements are not counted: they are few, and are served first.
    return {.resolution = capacity_within(workers, resolution),
            .further_inject = capacity_within(workers - 1, further),
            .punt_total = workers * punt + kResolutionRings * resolution,
            .inject_total = inject + further};
}

}  // namespace posthaste::controlplane
