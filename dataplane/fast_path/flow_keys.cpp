// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/flow_keys.h"

namespace posthaste::dataplane {

POSTHASTE_AVX2_AES void find_flow_keys(const FastBurst& fast,
                                       LaneMask journaled,
                                       LaneMask others,
                                       BurstFlows& flows) noexcept {
    const routing::FlowCache& conversations = fast.tables.conversations;
    const Burst& burst = fast.burst;
    const bool has_rules = fast.forwarding.access != nullptr;
    for (const std::size_t lane : journaled) {
        const auto& header = *reinterpret_cast<const routing::WireHeader*>(burst.message[lane]);
        const auto key = routing::conversation_key(header.conversation, header.destination);
        if (!has_rules) {
            conversations.prefetch_journal(flows.hash[lane] = conversations.hash(key));
        }
        fast.prefetches.issue();
        flows.key[lane] = key;
    }
    for (const unsigned lane : others) {
        const auto salt = has_rules ? conversations.salt_of(find_owner(fast, lane, flows)) : 0;
        prefetch_flow(fast.header(lane), salt, lane, flows, fast.tables);
    }
}

POSTHASTE_AVX2_AES void hash_by_tenant(const FastBurst& fast,
                                       LaneMask journaled,
                                       BurstFlows& flows) noexcept {
    const routing::FlowCache& conversations = fast.tables.conversations;
    for (const std::size_t lane : journaled) {
        const std::uint64_t salt = conversations.salt_of(find_owner(fast, lane, flows));
        conversations.prefetch_journal(flows.hash[lane] =
                                           conversations.hash(flows.key[lane] ^ salt));
    }
}

}  // namespace posthaste::dataplane
