// SPDX-License-Identifier: BSD-3-Clause
// capability: chooses a provider for each anycast message. Runs on the lcore.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "dataplane/stages/flow_lookup.h"

namespace posthaste::dataplane {

// The provider's current Fib entry. Null if the provider is gone: the provider set may be older
// than the Fib.
[[nodiscard]] const routing::FibEntry* route_of(const routing::Provider& provider,
                                                const routing::Fib& fib,
                                                std::uint32_t now_ms) noexcept;

// For publications: sets Burst::listener_sets. Returns those whose name the tables know, and have
// matched against the patterns.
LaneMask find_listeners(Burst& burst, LaneMask lanes, const CapabilityTables& tables) noexcept;

[[nodiscard]] inline routing::Listeners listeners_of(const Burst& burst,
                                                     unsigned lane,
                                                     const CapabilityTables& tables) noexcept {
    return tables.sets.listeners(burst.listener_sets[lane][0], burst.listener_sets[lane][1]);
}

// Number of choices by strategy.
using Chosen = std::array<std::uint32_t, routing::kStrategyMax + 1U>;

// Adds them to the counters, and publishes the statistics of the flow cache and of names.
void count_choices(const CapabilityTables& tables, const Chosen& chosen) noexcept;

// For anycast lanes, replaces burst.dst_route by the entry of the chosen provider; lanes with a
// flow cache hit have it already. Marks multicast lanes. Lanes to an unknown capability are punted
// once if patterns are configured, and dropped otherwise. It chooses among the providers that
// accept the sender; if none does, the lane gets no route, and guide_access() refuses it. Runs
// after lookup() and heartbeat().
void capability(Burst& burst, const BurstFlows& flows, const CapabilityTables& tables) noexcept;

// Ask::chosen_before of a message. `relayed`: it came from another router.
[[nodiscard]] inline std::uint8_t choices_before(const routing::WireHeader& header,
                                                 bool relayed) noexcept {
    return !relayed ? 0 : (header.flags & routing::flag::redirected) != 0 ? 2 : 1;
}

}  // namespace posthaste::dataplane
