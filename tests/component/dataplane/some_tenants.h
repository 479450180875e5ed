// SPDX-License-Identifier: BSD-3-Clause
// Tenants for the agents of a test, with rules of every kind.
#pragma once

#include <memory>
#include <vector>

#include "routing/access/access_table.h"

namespace posthaste::test {

inline constexpr std::uint32_t kTenantKinds = 5;

// By the agent's number: none, "open", "trying", "closed" and "picky".
[[nodiscard]] inline routing::TenantSlot tenant_of_agent(std::uint32_t number) {
    return static_cast<routing::TenantSlot>((number + 2) % kTenantKinds);
}

// The tenants get the slots from 1 on.
[[nodiscard]] inline std::shared_ptr<const routing::AccessTable> table_of(
    const std::vector<routing::AccessRule>& rules) {
    routing::TenantSlots slots;
    for (const routing::AccessRule& rule : rules) {
        static_cast<void>(slots.slot_of(routing::tenant_number(rule.tenant)));
    }
    return std::make_shared<routing::AccessTable>(routing::AccessRules(rules, {}),
                                                  slots,
                                                  routing::WaysBack::create(1U << 20, 7),
                                                  std::make_shared<routing::AccessCounts>());
}

[[nodiscard]] inline std::shared_ptr<const routing::AccessTable> some_tenants() {
    return table_of({{.tenant = "open"},
                     {.tenant = "trying", .accept_from = {"open"}, .enforce = false},
                     {.tenant = "closed", .accept_from = {"closed"}},
                     {.tenant = "picky", .accept_from = {"closed", "@anonymous"}}});
}

// The ways in use, then the counters of all tenants.
[[nodiscard]] inline std::vector<std::uint64_t> counts_of(const routing::AccessTable& access) {
    std::vector<std::uint64_t> all = {access.ways().used()};
    for (routing::TenantIndex tenant = 0; tenant <= kTenantKinds; ++tenant) {
        const routing::AccessCounts::Totals of = access.counts().of(tenant);
        all.insert(all.end(), {of.refused_to, of.refused_from, of.counted_to, of.counted_from});
    }
    return all;
}

}  // namespace posthaste::test
