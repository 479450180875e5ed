// SPDX-License-Identifier: BSD-3-Clause
// The Rib's count of the agents of each tenant.
#include "routing/rib/rib.h"

namespace posthaste::routing {

void Rib::count_for_tenant(const Registration& registration, int change) {
    if (const std::uint64_t tenant = registration.credentials.tenant; tenant != 0) {
        agents_per_tenant_[tenant] += change;
    }
}

std::uint32_t Rib::agents_of_tenant(std::uint64_t tenant) const {
    const auto found = agents_per_tenant_.find(tenant);
    return found == agents_per_tenant_.end() ? 0 : found->second;
}

}  // namespace posthaste::routing
