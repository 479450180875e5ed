// SPDX-License-Identifier: BSD-3-Clause
// Listeners: the agents that get a publication. A view, valid as long as its sets.
//
// The sets are not united, since one pattern may match every name.
#pragma once

#include <array>
#include <cstddef>

#include "routing/capability/provider_set.h"

namespace posthaste::routing {

inline constexpr std::size_t kPatternMatchesMax = 256;  // per name; further matches are left out

// Each set may be null.
struct Listeners {
    const ProviderSet* providers = nullptr;    // of the exact name
    const ProviderSet* subscribers = nullptr;  // to the exact name
    const ProviderSet* by_pattern = nullptr;   // providers and subscribers
    bool lacks_patterns = false;               // a limit has left matching patterns out

    [[nodiscard]] std::array<const ProviderSet*, 3> sets() const noexcept {
        return {providers, subscribers, by_pattern};
    }

    [[nodiscard]] const ProviderSet* first() const noexcept {
        return providers != nullptr ? providers : subscribers != nullptr ? subscribers : by_pattern;
    }

    // Whether a row of one of the sets must be left out, since an earlier set has its agent.
    [[nodiscard]] bool repeats(const ProviderSet* set, const Provider& row) const noexcept {
        const auto is_in = [&row](const ProviderSet* earlier) {
            return earlier != nullptr && earlier->of_slot(row.agent_slot, &row.agent) != nullptr;
        };
        return set != providers && (is_in(providers) || (set != subscribers && is_in(subscribers)));
    }
};

}  // namespace posthaste::routing
