// SPDX-License-Identifier: BSD-3-Clause
// CachedChoices: selects providers from the selection cache, for those lanes of a burst whose
// provider set has a SelectionTable. A lane gets its strategy's first choice, or no provider.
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

    // Call begin(), choose() and take_routes() in this order; each prefetches what the next reads.
    // begin() returns the lanes whose provider set has a table.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask begin(LaneMask lanes,
                                                    const Column& sets,
                                                    routing::SelectionCache::View tables) noexcept;
    POSTHASTE_AVX2_AES void choose() noexcept;
    // Sets each lane's destination to its provider, and returns the lanes that got one. `choosing`:
    // all lanes that get a provider in this burst, by any means.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask take_routes(LaneMask choosing) noexcept;

    // The selected provider's route. Valid only for lanes that take_routes() returned.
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
    LaneMask sole_;    // sticky lanes whose set has one provider
    LaneMask unsure_;  // sticky lanes whose search must go beyond the first RingCell
    LaneMask by_load_;

    // Indexed by lane.
    std::array<routing::SelectionTable, kBurstMax> table_;
    std::array<const routing::RingCell*, kBurstMax> cell_;
    std::array<const routing::ProviderRoute*, kBurstMax> route_;
    // The other candidate of each lane in by_load_, which uses the least_loaded strategy.
    std::array<const routing::ProviderRoute*, kBurstMax> second_;
};

}  // namespace posthaste::dataplane
