// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/provider_memory.h"

#include "routing/base/malloc_bytes.h"
#include "routing/capability/provider_run.h"
#include "routing/capability/provider_set.h"

namespace posthaste::routing {

namespace {

constexpr std::uint64_t kBytesBesideRun = sizeof(ProviderSet) + ProviderRun::kOwnerBytes;

// Assumes equal weights, one priority, one other router and no layer.
std::uint64_t estimate_run(std::uint64_t here,
                           std::uint64_t elsewhere,
                           std::uint64_t tenants) noexcept {
    const auto local = static_cast<std::uint32_t>(here);
    const auto remote = static_cast<std::uint32_t>(elsewhere);
    const ProviderTotals totals{.count = local + remote,
                                .local = local,
                                .local_running = local,
                                .remote_running = remote,
                                .in_ring = local + remote,
                                .local_in_ring = local};
    return ProviderRun::bytes_for(totals, 0, 1, remote > 0 ? 1 : 0) +
           RowsByTenant::bytes_for(totals.count, tenants);
}

}  // namespace

std::uint64_t estimate_providers(std::uint64_t here,
                                 std::uint64_t elsewhere,
                                 std::uint64_t tenants) noexcept {
    return here + elsewhere == 0 ? 0 : kBytesBesideRun + estimate_run(here, elsewhere, tenants);
}

std::uint64_t estimate_providers_allocated(std::uint64_t here,
                                           std::uint64_t elsewhere,
                                           std::uint64_t tenants) noexcept {
    return here + elsewhere == 0
               ? 0
               : kBytesBesideRun + malloc_bytes(estimate_run(here, elsewhere, tenants));
}

}  // namespace posthaste::routing
