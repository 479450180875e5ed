// SPDX-License-Identifier: BSD-3-Clause
// PriorityCaps: the highest message priority of each tenant. Immutable once published.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace posthaste::routing {

// Levels are those of WireHeader::priority_level(). Tenants are given by their TenantSlot.
class PriorityCaps {
  public:
    static constexpr std::uint8_t kNoCap = 15;

    void set(std::size_t tenant, std::uint8_t level) {
        levels_.resize(std::max(levels_.size(), tenant + 1), kNoCap);
        levels_[tenant] = level;
        lowest_ = std::min(lowest_, level);
    }

    [[nodiscard]] bool any() const noexcept { return lowest_ != kNoCap; }

    // A message up to this level is within every cap, so its sender need not be looked up.
    [[nodiscard]] std::uint8_t lowest() const noexcept { return lowest_; }

    [[nodiscard]] std::uint8_t of(std::size_t tenant) const noexcept {
        return tenant < levels_.size() ? levels_[tenant] : kNoCap;
    }

  private:
    std::uint8_t lowest_ = kNoCap;
    std::vector<std::uint8_t> levels_;
};

}  // namespace posthaste::routing
