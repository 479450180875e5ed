// SPDX-License-Identifier: BSD-3-Clause
// What operators see of tenants, secrets and refusals. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "controlplane/command/protocol.h"
#include "controlplane/config/config.h"
#include "controlplane/identity/refusals.h"
#include "controlplane/identity/tenants.h"

namespace posthaste::controlplane {

// {tenants: [{tenant, agents, agents_max: number|null, stale_secret: agents whose secret is not
// known to be in the file, refused: registrations with a valid token, ports, ids, capabilities}],
// secrets: [{tenant, secret: its place in the file, id: as tokens name it, agents, tokens, revoked:
// the other routers have removed it}], ports: [{port, identity, agents, without_token}]}
//
// refused and tokens count since the rules of identity last changed.
[[nodiscard]] Json describe_tenants(const Tenants& tenants,
                                    const Config& config,
                                    const routing::Rib& rib);

// The id of the secret that an agent has registered with; null: none is known.
[[nodiscard]] Json describe_secret(const routing::Credentials& credentials);

struct RefusalQuery {
    std::size_t limit = 0;  // of the latest ones
    std::optional<routing::AgentId> agent{};
};

// {causes: [{cause, count}], latest: [{ago_ms, agent, endpoint, port, cause, error: its code,
// times, was_registered, text}]}. Causes that have not occurred are left out.
[[nodiscard]] Json describe_refusals(const Refusals& refusals,
                                     const Config& config,
                                     const RefusalQuery& query,
                                     std::uint64_t now_ms);

// "at 10.0.0.2:4747 on port edge0: no_token", for the log and for events.
[[nodiscard]] std::string refusal_summary(const RefusedRequest& refused, const Config& config);

}  // namespace posthaste::controlplane
