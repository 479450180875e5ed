// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_memory.h"

#include <algorithm>
#include <functional>

#include "routing/base/malloc_bytes.h"
#include "routing/capability/provider_run.h"
#include "routing/capability/provider_set.h"
#include "routing/capability/tenant_parts.h"

namespace posthaste::routing {

namespace {

constexpr std::uint64_t kBytesBesideRun = sizeof(ProviderSet) + ProviderRun::kOwnerBytes;

// Assumes equal weights, one priority, one other router and no layer.
std::uint64_t estimate_run(std::uint64_t here, std::uint64_t elsewhere) noexcept {
    const auto local = static_cast<std::uint32_t>(here);
    const auto remote = static_cast<std::uint32_t>(elsewhere);
    const ProviderTotals totals{.count = local + remote,
                                .local = local,
                                .local_running = local,
                                .remote_running = remote,
                                .in_ring = local + remote,
                                .local_in_ring = local};
    return ProviderRun::bytes_for(totals, 0, 1, remote > 0 ? 1 : 0);
}

// Assumes that the providers are spread evenly over the tenants.
std::uint64_t estimate_set(std::uint64_t here,
                           std::uint64_t elsewhere,
                           std::uint64_t tenants,
                           const auto& rounded) noexcept {
    const std::uint64_t count = here + elsewhere;
    const std::uint64_t parts = std::min(tenants, count);
    const std::uint64_t of_tenants = parts < 2 ? 0 : ProviderRun::tenant_bytes_for(count);
    const std::uint64_t whole =
        count == 0 ? 0 : kBytesBesideRun + rounded(estimate_run(here, elsewhere) + of_tenants);
    if (parts < 2) {
        return whole;
    }
    const auto part_of = [&](std::uint64_t members) {
        const std::uint64_t local = members * here / count;
        return TenantParts::kBytesPerPart + kBytesBesideRun +
               rounded(estimate_run(local, members - local));
    };
    return whole + TenantParts::kBytes + (parts - count % parts) * part_of(count / parts) +
           count % parts * part_of(count / parts + 1);
}

}  // namespace

std::uint64_t estimate_providers(std::uint64_t here,
                                 std::uint64_t elsewhere,
                                 std::uint64_t tenants) noexcept {
    return estimate_set(here, elsewhere, tenants, std::identity{});
}

std::uint64_t estimate_providers_allocated(std::uint64_t here,
                                           std::uint64_t elsewhere,
                                           std::uint64_t tenants) noexcept {
    return estimate_set(here, elsewhere, tenants, malloc_bytes);
}

}  // namespace posthaste::routing
