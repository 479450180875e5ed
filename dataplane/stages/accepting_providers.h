// SPDX-License-Identifier: BSD-3-Clause
// The choice among the providers that accept a sender. Runs on the lcore.
//
// Provider sets know nothing of access rules. So these functions search a set, and are used only
// where its own choice is a provider that refuses the sender.
#pragma once

#include <cstdint>

#include "dataplane/stages/capability_tables.h"
#include "routing/access/access_table.h"
#include "routing/capability/provider_set.h"

namespace posthaste::dataplane {

// Of a larger set, a conversation sees so many providers in a row.
inline constexpr std::uint32_t kAcceptingSearchMax = 4'096;

struct AcceptingAsk {
    const routing::ProviderSet& set;
    const routing::WireHeader& header;
    routing::TenantIndex sender;
    bool relayed;
};

// A provider that refuses the sender, if all that are searched do, whatever their states. Else
// null. The sender itself is left out.
[[nodiscard]] const routing::Provider* refusing_provider(
    const AcceptingAsk& ask, const routing::AccessTable& access) noexcept;

// The route to an available provider that accepts the sender, by the frame's strategy. Null: there
// is none.
[[nodiscard]] const routing::FibEntry* choose_accepting(const AcceptingAsk& ask,
                                                        const CapabilityTables& tables,
                                                        std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
