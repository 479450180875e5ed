// SPDX-License-Identifier: BSD-3-Clause
// The answer of `lookup`: the steps by which a worker would find an agent.
#pragma once

#include <cstdint>

#include "controlplane/command/protocol.h"
#include "controlplane/config/config.h"
#include "controlplane/routes/router_table.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

// What workers decide by.
struct LookupBasis {
    const Config& config;
    const routing::Fib& fib;
    const RouterTable& router_table;
    const dataplane::ForwardingState& state;
    std::uint64_t now_ms;
};

// RouteCommands::lookup() has the keys.
[[nodiscard]] Json explain_lookup(const LookupBasis& basis, const routing::AgentId& agent);

}  // namespace posthaste::controlplane
