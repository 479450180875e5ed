// SPDX-License-Identifier: BSD-3-Clause
// Load balancing among the providers whose access rules accept the sender. Runs on the lcore.
//
// Provider sets are unaware of access rules. So these functions search a set, and are used only if
// the set has selected a provider that refuses the sender.
#pragma once

#include <cstdint>

#include "dataplane/stages/capability_tables.h"
#include "routing/access/access_table.h"
#include "routing/capability/provider_set.h"

namespace posthaste::dataplane {

// Most providers searched. In a larger set, the conversation id selects this many consecutive
// providers.
inline constexpr std::uint32_t kAcceptingSearchMax = 4'096;

struct AcceptingAsk {
    const routing::ProviderSet& set;
    const routing::WireHeader& header;
    routing::TenantIndex sender;
    bool relayed;
};

// If every searched provider refuses the sender, returns one of them; otherwise null. Providers in
// any state count. The sender itself is skipped.
[[nodiscard]] const routing::Provider* refusing_provider(
    const AcceptingAsk& ask, const routing::AccessTable& access) noexcept;

// The route to an available provider that accepts the sender, by the frame's strategy. Null: there
// is none.
[[nodiscard]] const routing::FibEntry* choose_accepting(const AcceptingAsk& ask,
                                                        const CapabilityTables& tables,
                                                        std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
