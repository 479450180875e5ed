// SPDX-License-Identifier: BSD-3-Clause
// The tenants of a benchmark, and the rules that workers apply to them.
#pragma once

#include <cstdint>
#include <functional>

#include "controlplane/config/config.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/identity/tenant_slots.h"
#include "tools/benchmark/forward/population.h"

namespace posthaste::tools {

inline constexpr unsigned kTenants = 256;

// Half of the tenants have the senders, a quarter the providers, and a quarter the other receivers.
// Within these groups an agent's tenant is random. A sender that answers a provider must accept it,
// so it is in the providers' group.
//
// The tenants of a configuration file instead get the senders in turn, and the receivers in blocks,
// so that a capability's providers have one tenant.
[[nodiscard]] routing::TenantSlot tenant_slot_of(const Population& population,
                                                 std::uint32_t number) noexcept;

// Gives each tenant a rule that accepts all tenants. `one_way`: only those of providers do, those
// of senders accept the other receivers, and these accept nobody else.
void add_tenants(controlplane::Config& config, bool one_way);

// For the tenants of add_tenants(): divides them into eight groups, whose providers accept only
// their own group. Each capability with at least eight providers has some in every group.
void isolate_tenants(controlplane::Config& config);

// Whether the rules of the file let one agent send to another, by their numbers. Empty: all may.
[[nodiscard]] std::function<bool(std::uint32_t, std::uint32_t)> allowed_pairs(
    const controlplane::Config& config, const Population& population);

// Adds the access rules, exclusive names, rate limits and priority caps of the configuration. The
// partners of the population have reply permissions, and the senders have credit for their ACKs.
void add_rules(const controlplane::Config& config,
               const Population& population,
               routing::Fib& fib,
               dataplane::ForwardingState& state);

}  // namespace posthaste::tools
