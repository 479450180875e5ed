// SPDX-License-Identifier: BSD-3-Clause
// rewrite: writes the outer headers for the next hop, and updates the message header, in place.
// Runs on the lcore.
#pragma once

#include <optional>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::dataplane {

// Live lanes become finished, or are dropped unchanged. Runs after resolve(). The mbufs must have
// reference count 1.
void rewrite(Burst& burst, const ForwardingState& forwarding) noexcept;

// The addresses that rewrite() gives a message to a registered agent. nullopt: the port has none.
[[nodiscard]] std::optional<routing::Hop> hop_to_agent(const PortView& port,
                                                       const routing::Endpoint& agent) noexcept;

}  // namespace posthaste::dataplane
