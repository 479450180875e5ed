// SPDX-License-Identifier: BSD-3-Clause
// From the configuration to the rate limits that workers apply.
#pragma once

#include <memory>

#include "controlplane/config/config.h"
#include "routing/identity/tenant_slots.h"
#include "routing/limits/priority_caps.h"
#include "routing/limits/rate_limits.h"

namespace posthaste::controlplane {

// Without its ledger. Null: no port and no tenant has a limit. A section keeps the buckets and
// counters that it has in `before`, which may be null.
[[nodiscard]] std::shared_ptr<routing::RateLimits> rate_limits_of(const Config& config,
                                                                  const routing::RateLimits* before,
                                                                  routing::TenantSlots& slots);

// Whether both have the same sections with the same numbers.
[[nodiscard]] bool has_same_rates(const routing::RateLimits& one, const routing::RateLimits& other);

[[nodiscard]] routing::PriorityCaps priority_caps_of(const Config& config,
                                                     routing::TenantSlots& slots);

}  // namespace posthaste::controlplane
