// SPDX-License-Identifier: BSD-3-Clause
// access: enforces who may send to whom (tools/docs/security.md). Runs on the lcore. Without
// rules a burst pays three branches.
//
// Each router on a frame's way judges it by its own rules, and keeps its own ways back.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/access/access_rules.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Judges messages to agents, also by the exclusive capabilities that they name. If the port has
// ingress policies, it also refuses messages that no provider accepts, so that no policy sees them.
// Runs before policy_in().
void check_access(Burst& burst,
                  const CapabilityTables& tables,
                  routing::NegativeCache& negatives) noexcept;

// Gives a message another provider if the chosen one refuses its sender, and opens the ways back.
// Punts relayed messages whose sender's tenant is not known yet. Runs after capability().
void guide_access(Burst& burst, const CapabilityTables& tables) noexcept;

// Whether a local provider gets its copy of a multicast lane.
[[nodiscard]] bool may_get_copy(const Burst& burst,
                                unsigned lane,
                                const routing::FibEntry& recipient,
                                const ForwardingState& forwarding) noexcept;

// For a lane that goes to this agent or router: lets the answers come back.
void open_way_back(const Burst& burst,
                   unsigned lane,
                   const routing::FibEntry& recipient,
                   const ForwardingState& forwarding) noexcept;

// Whether the capability of a request has providers, and none of them accepts its sender.
[[nodiscard]] bool is_unwanted(const routing::WireHeader& request,
                               routing::TenantIndex from,
                               bool is_from_router,
                               const CapabilityTables& tables) noexcept;

}  // namespace posthaste::dataplane
