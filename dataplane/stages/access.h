// SPDX-License-Identifier: BSD-3-Clause
// access: enforces authorization between tenants (tools/docs/security.md). Runs on the lcore.
// Without rules, it costs three branches per burst.
//
// Each router on a frame's path applies its own rules, and keeps its own reply permissions (ways
// back).
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/access/access_rules.h"
#include "routing/lookup/negative_cache.h"

namespace posthaste::dataplane {

// Checks messages addressed to agents, including any exclusive capability that they name. If the
// port has ingress policies, it also refuses messages that no provider accepts, so that no policy
// sees them. Runs before policy_in().
void check_access(Burst& burst,
                  const CapabilityTables& tables,
                  routing::NegativeCache& negatives) noexcept;

// Gives a message another provider if the chosen one refuses its sender, and grants reply
// permissions. Punts relayed messages whose sender's tenant is not known yet. Runs after
// capability().
void guide_access(Burst& burst, const CapabilityTables& tables) noexcept;

// Whether the rules allow a local subscriber to get its copy of a pub/sub message. Counts denials.
[[nodiscard]] bool may_get_copy(const Burst& burst,
                                unsigned lane,
                                const routing::FibEntry& recipient,
                                const ForwardingState& forwarding) noexcept;

// Grants `recipient`, an agent or a router, a reply permission for the lane's message, if needed.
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
