// SPDX-License-Identifier: BSD-3-Clause
// Finds the few providers to which routers may have given a message with the sticky strategy during
// a period, although the provider set has changed. Pure; control thread.
//
// A provider is *steady* if it was available and unchanged throughout the period. Every choice went
// to the steady provider that is nearest to the conversation, to a nearer one, or to a substitute
// for a nearer one that had just left. A worker whose set still has such a provider takes the next
// one in the order of the set. If the choice is at another router, that router chooses again in the
// same way among its own providers, and may know of other changes than the first one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "routing/capability/provider_set.h"

namespace posthaste::routing {

struct ChoicePeriod {
    const ProviderSet& set;  // as it is now
    // The providers that joined, left or changed, each as it was before and after every change.
    std::span<const Provider> changes;
    // For a running provider without changes: false if a router may have passed over it.
    std::function<bool(const Provider&)> was_usable;
    bool local_first = false;
};

// Providers of the set, each once. Those that have left it are not included. nullopt: too many may
// have been chosen.
[[nodiscard]] std::optional<std::vector<const Provider*>> possible_choices(
    const ChoicePeriod& period, std::uint64_t conversation_key);

}  // namespace posthaste::routing
