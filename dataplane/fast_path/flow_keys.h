// SPDX-License-Identifier: BSD-3-Clause
// Computes the BurstFlows of a burst's load-balanced messages: their conversation keys, and their
// hashes in the flow cache. Under access rules, a hash also depends on the sender's tenant.
#pragma once

#include "dataplane/fast_path/fast_burst.h"
#include "dataplane/stages/flow_lookup.h"

namespace posthaste::dataplane {

// Under access rules: sets and returns BurstFlows::owner. The senders' tenants must be known.
POSTHASTE_IN_LOOP std::uint16_t find_owner(const FastBurst& fast,
                                           std::size_t lane,
                                           BurstFlows& flows) noexcept {
    return flows.owner[lane] =
               BurstFlows::owner_for(*fast.forwarding.access, fast.sender_tenant[lane]);
}

// Prefetches the journal for `journaled`, and the flow cache for `others`. Under access rules,
// `others` need their senders' tenants, and `journaled` get only their keys.
POSTHASTE_AVX2_AES void find_flow_keys(const FastBurst& fast,
                                       LaneMask journaled,
                                       LaneMask others,
                                       BurstFlows& flows) noexcept;

// Under access rules: completes the journaled messages, once their senders' tenants are known.
POSTHASTE_AVX2_AES void hash_by_tenant(const FastBurst& fast,
                                       LaneMask journaled,
                                       BurstFlows& flows) noexcept;

}  // namespace posthaste::dataplane
