// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/tenants.h"

#include <string>

#include "controlplane/config/tenant_rules.h"
#include "routing/base/check.h"

namespace posthaste::tools {

namespace {

constexpr unsigned kFirstOfProviders = kTenants / 2;
constexpr unsigned kFirstOfOthers = kTenants / 4 * 3;

bool is_provider(const Population& population, std::uint32_t number) noexcept {
    const std::uint32_t receiver = population.many_senders ? number / 2 : number;
    return receiver < std::uint64_t{population.capabilities} * population.providers;
}

bool answers_provider(const Population& population, std::uint32_t sender) noexcept {
    const std::uint32_t pair = population.many_senders ? population.senders() - 1 - sender / 2 : 0;
    return pair < population.partners() && is_provider(population, population.partner(pair).second);
}

}  // namespace

routing::TenantSlot tenant_slot_of(const Population& population, std::uint32_t number) noexcept {
    const bool sends = population.is_sender(number);
    const bool provides =
        sends ? answers_provider(population, number) : is_provider(population, number);
    const unsigned first = provides ? kFirstOfProviders : kFirstOfOthers;
    const unsigned tenant = sends && !provides ? agent_seed(number) % kFirstOfProviders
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
        if (one_way && i < kFirstOfProviders) {
            for (unsigned other = kFirstOfOthers; other < kTenants; ++other) {
                tenant.accept_from.push_back("team" + std::to_string(other));
            }
        }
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
