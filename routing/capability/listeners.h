// SPDX-License-Identifier: BSD-3-Clause
// Listeners: the providers that get a message to all. A view, valid as long as its sets.
//
// The two sets are not united, since one pattern may match every name.
#pragma once

#include <array>
#include <cstddef>

#include "routing/capability/provider_set.h"

namespace posthaste::routing {

inline constexpr std::size_t kPatternMatchesMax = 256;  // per name; further matches are left out

struct Listeners {
    const ProviderSet* providers = nullptr;   // that requests choose from; null: none
    const ProviderSet* by_pattern = nullptr;  // if `providers` offer the exact name; null: none
    bool lacks_patterns = false;              // a limit has left matching patterns out

    [[nodiscard]] std::array<const ProviderSet*, 2> sets() const noexcept {
        return {providers, by_pattern};
    }

    // Whether a row of one of the sets must be left out, since the first set has its agent.
    [[nodiscard]] bool repeats(const ProviderSet* set, const Provider& row) const noexcept {
        return set != providers && providers != nullptr &&
               providers->of_slot(row.agent_slot, &row.agent) != nullptr;
    }
};

}  // namespace posthaste::routing
