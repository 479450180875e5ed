// SPDX-License-Identifier: BSD-3-Clause
// CachedChoices: selects providers for those messages of a burst whose provider set has a
// SelectionTable in the selection cache. A message gets the provider that its load balancing
// strategy tries first. If that provider is unusable, this class selects none.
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
    // `sets` holds each message's provider set number. begin() returns the messages whose provider
    // set has a SelectionTable in `tables`.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask begin(LaneMask lanes,
                                                    const Column& sets,
                                                    routing::SelectionCache::View tables) noexcept;

    // Returns those of `lanes`, a subset of the result of begin(), whose set has providers of
    // several tenants.
    [[nodiscard]] LaneMask shared(LaneMask lanes) const noexcept {
        std::uint64_t bits = 0;
        for (const unsigned lane : lanes) {
            bits |= std::uint64_t{table_[lane].is_shared()} << lane;
        }
        return LaneMask(bits);
    }

    // Selects nothing for these messages.
    void leave(LaneMask lanes) noexcept { lanes_ = lanes_ - lanes; }

    POSTHASTE_AVX2_AES void choose() noexcept;
    // Sets each message's destination to its selected provider, and returns the messages that got
    // one. `choosing`: all messages of the burst that need a selection, from this class or not.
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
    LaneMask sole_;  // messages with the sticky strategy whose hash ring has one provider
    // Messages with the sticky strategy whose hash ring search must go beyond the first RingCell.
    LaneMask unsure_;
    LaneMask by_load_;

    // Indexed by lane (the frame's position in the burst).
    std::array<routing::SelectionTable, kBurstMax> table_;
    std::array<const routing::RingCell*, kBurstMax> cell_;
    std::array<const routing::ProviderRoute*, kBurstMax> route_;
    // The least_loaded strategy compares two providers: route_ and second_. Set for by_load_ only.
    std::array<const routing::ProviderRoute*, kBurstMax> second_;
};

}  // namespace posthaste::dataplane
