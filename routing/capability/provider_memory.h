// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace posthaste::routing {

// Estimated memory of a ProviderSet with so many running providers, local (`here`) and remote
// (`elsewhere`). If there are both, local ones are in two rings. 544 bytes for one provider, 74 to
// 82 each for many. If they belong to several `tenants`, each of those has such a set besides.
[[nodiscard]] std::uint64_t estimate_providers(std::uint64_t here,
                                               std::uint64_t elsewhere,
                                               std::uint64_t tenants = 1) noexcept;

// The same with the allocator's rounding.
[[nodiscard]] std::uint64_t estimate_providers_allocated(std::uint64_t here,
                                                         std::uint64_t elsewhere,
                                                         std::uint64_t tenants = 1) noexcept;

}  // namespace posthaste::routing
