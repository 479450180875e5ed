// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/tenants.h"

#include <string>

#include "controlplane/config/tenant_rules.h"
#include "routing/base/check.h"

namespace posthaste::tools {

namespace {

constexpr unsigned kFirstOfProviders = kTenants / 2;
constexpr unsigned kFirstOfOthers = kTenants / 4 * 3;

}  // namespace

routing::TenantSlot tenant_slot_of(const Population& population, std::uint32_t number) noexcept {
    const std::uint32_t receiver = population.many_senders ? number / 2 : number;
    const bool provides = receiver < std::uint64_t{population.capabilities} * population.providers;
    const unsigned first = provides ? kFirstOfProviders : kFirstOfOthers;
    const unsigned tenant = population.is_sender(number)
                                ? agent_seed(number) % kFirstOfProviders
                                : first + agent_seed(number) % (kTenants / 4);
    return static_cast<routing::TenantSlot>(tenant + 1);
}

void add_tenants(controlplane::Config& config, bool one_way) {
    config.tenants.clear();
    for (unsigned i = 0; i < kTenants; ++i) {
        controlplane::TenantConfig& tenant = config.tenants.emplace_back();
        tenant.name = "team" + std::to_string(i);
        tenant.secret_file = "/etc/posthaste/" + tenant.name + ".secret";  // never read
        const bool accepts = !one_way || (i >= kFirstOfProviders && i < kFirstOfOthers);
        tenant.accept_from = {accepts ? std::string(routing::kAllTenantsWord) : tenant.name};
    }
}

std::shared_ptr<const routing::AccessTable> access_table_of(const controlplane::Config& config,
                                                            const Population& population) {
    const routing::AccessRules rules(controlplane::access_rules_of(config), {});
    if (!rules.any()) {
        return nullptr;
    }
    routing::TenantSlots slots;
    for (const controlplane::TenantConfig& tenant : config.tenants) {
        static_cast<void>(slots.slot_of(routing::tenant_number(tenant.name)));
    }
    const std::shared_ptr<routing::WaysBack> ways =
        routing::WaysBack::create(routing::WaysBack::entries_for(config.agents.agents_max), 1);
    CHECK(ways != nullptr);
    // Each as if from another router, so that the ways of requests replace none of them.
    for (std::uint32_t i = 0; i < population.partners(); ++i) {
        const auto [sender, receiver] = population.partner(i);
        ways->open(ways->namer().from_agent(agent_id(sender), agent_id(receiver)),
                   routing::WaysBack::opener(64 + i, 0, false),
                   0);
    }
    return std::make_shared<routing::AccessTable>(
        rules, slots, ways, std::make_shared<routing::AccessCounts>());
}

}  // namespace posthaste::tools
