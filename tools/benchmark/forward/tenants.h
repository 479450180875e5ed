// SPDX-License-Identifier: BSD-3-Clause
// The tenants of a benchmark, and their access rules.
#pragma once

#include <cstdint>
#include <memory>

#include "controlplane/config/config.h"
#include "routing/access/access_table.h"
#include "tools/benchmark/forward/population.h"

namespace posthaste::tools {

inline constexpr unsigned kTenants = 256;

// Half of the tenants have the senders, a quarter the providers, and a quarter the other receivers.
// Within these groups an agent's tenant is random. A sender that answers a provider must accept it,
// so it is in the providers' group.
[[nodiscard]] routing::TenantSlot tenant_slot_of(const Population& population,
                                                 std::uint32_t number) noexcept;

// Gives each tenant a rule that accepts all tenants. `one_way`: only those of providers do, those
// of senders accept the other receivers, and these accept nobody else.
void add_tenants(controlplane::Config& config, bool one_way);

// Null without tenants. The partners of the population have their ways back.
[[nodiscard]] std::shared_ptr<const routing::AccessTable> access_table_of(
    const controlplane::Config& config, const Population& population);

}  // namespace posthaste::tools
