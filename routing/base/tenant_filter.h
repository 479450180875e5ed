// SPDX-License-Identifier: BSD-3-Clause
// TenantFilter: the tenants that accept a sender, by their TenantSlots.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

namespace posthaste::routing {

struct TenantFilter {
    // Slots are never reused, so higher ones exist only after many tenants have been replaced.
    static constexpr unsigned kLowSlots = 512;
    using LowSlots = std::array<std::uint64_t, kLowSlots / 64>;

    [[nodiscard]] bool accepts(std::uint16_t slot) const noexcept {
        return slot < kLowSlots ? (low_refusing[slot / 64] >> slot % 64 & 1) == 0
                                : !std::ranges::binary_search(high_refusing, slot);
    }

    void refuse(std::uint16_t slot) {
        if (slot < kLowSlots) {
            low_refusing[slot / 64] |= std::uint64_t{1} << slot % 64;
        } else {
            high_refusing.insert(std::ranges::lower_bound(high_refusing, slot), slot);
        }
    }

    LowSlots low_refusing{};
    std::vector<std::uint16_t> high_refusing;  // ascending
};

}  // namespace posthaste::routing
