// SPDX-License-Identifier: BSD-3-Clause
// CachedChoices: selects providers for the lanes of one burst whose set has a SelectionTable. It
// takes the provider that the lane's strategy tries first, or none.
#pragma once

#include <array>

#include "dataplane/fast_path/fast_burst.h"
#include "dataplane/stages/flow_lookup.h"
#include "routing/selection/selection_cache.h"

namespace posthaste::dataplane {

class CachedChoices {
  public:
    CachedChoices(FastBurst& fast, const BurstFlows& flows) noexcept : fast_(fast), flows_(flows) {}

    [[nodiscard]] routing::SelectionTable table(std::size_t lane) const noexcept {
        return table_[lane];
    }

    // In this order. Each prefetches what the next one reads. begin() returns the lanes whose set
    // has a table.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask begin(LaneMask lanes,
                                                    const Column& sets,
                                                    routing::SelectionCache::View tables) noexcept;
    POSTHASTE_AVX2_AES void choose() noexcept;
    // Makes the providers the destinations of their lanes, and returns these. `choosing`: all lanes
    // that get a provider in this burst, by any means.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask take_routes(LaneMask choosing) noexcept;

    // Of a lane that take_routes() has returned.
    [[nodiscard]] const routing::ProviderRoute& route(std::size_t lane) const noexcept {
        return *route_[lane];
    }

  private:
    POSTHASTE_IN_LOOP void search_cells() noexcept;
    POSTHASTE_AVX2_AES void search_further() noexcept;
    POSTHASTE_AVX2_AES void draw() noexcept;
    POSTHASTE_AVX2_AES void compare_loads() noexcept;
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask continuing(LaneMask choosing) const noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool is_available(const routing::ProviderRoute& route,
                                                      const std::uint8_t* message) const noexcept;

    FastBurst& fast_;
    const BurstFlows& flows_;
    LaneMask lanes_;
    LaneMask sole_;    // sticky, with one provider
    LaneMask unsure_;  // sticky, and one cell was not enough
    LaneMask by_load_;

    // By lane.
    std::array<routing::SelectionTable, kBurstMax> table_;
    std::array<const routing::RingCell*, kBurstMax> cell_;
    std::array<const routing::ProviderRoute*, kBurstMax> route_;
    std::array<const routing::ProviderRoute*, kBurstMax> second_;  // of by_load_
};

}  // namespace posthaste::dataplane
