// SPDX-License-Identifier: BSD-3-Clause
// Translates a change of the Fib into an event for operators: an agent was attached, moved,
// changed or removed. Pure function.
#pragma once

#include <optional>

#include "controlplane/command/event_log.h"
#include "controlplane/config/config.h"
#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

// The agent's entries before and after the change; null: none. nullopt: the change does not concern
// an agent.
[[nodiscard]] std::optional<NotedEvent> event_of(const routing::FibEntry* before,
                                                 const routing::FibEntry* now,
                                                 const Config& config,
                                                 std::uint64_t wall_ms);

}  // namespace posthaste::controlplane
