// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/tenants.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "controlplane/config/tenant_rules.h"
#include "controlplane/rate_limits/rate_sections.h"
#include "routing/access/access_table.h"
#include "routing/access/ways_back.h"
#include "routing/base/check.h"
#include "routing/pattern/name_owners.h"

namespace posthaste::tools {

namespace {

constexpr unsigned kFirstOfProviders = kTenants / 2;
constexpr unsigned kFirstOfOthers = kTenants / 4 * 3;
constexpr unsigned kIsolatedGroups = 8;

// Among the senders, or among the receivers.
std::uint32_t place_of_agent(const Population& population, std::uint32_t number) noexcept {
    return population.many_senders ? number / 2 : population.is_sender(number) ? 0 : number;
}

bool is_provider(const Population& population, std::uint32_t number) noexcept {
    return place_of_agent(population, number) <
           std::uint64_t{population.capabilities} * population.providers;
}

bool answers_provider(const Population& population, std::uint32_t sender) noexcept {
    const std::uint32_t pair = population.many_senders ? population.senders() - 1 - sender / 2 : 0;
    return pair < population.partners() && is_provider(population, population.partner(pair).second);
}

// As tenant_slot_of() assumes, the tenants get the slots from 1 on in their order.
routing::TenantSlots slots_of_tenants(const controlplane::Config& config) {
    routing::TenantSlots slots;
    for (const controlplane::TenantConfig& tenant : config.tenants) {
        static_cast<void>(slots.slot_of(routing::tenant_number(tenant.name)));
    }
    return slots;
}

// Null without rules.
std::shared_ptr<const routing::AccessTable> access_table_of(const controlplane::Config& config,
                                                            const Population& population) {
    const routing::AccessRules rules(controlplane::access_rules_of(config), {});
    if (!rules.any()) {
        return nullptr;
    }
    const std::shared_ptr<routing::WaysBack> ways =
        routing::WaysBack::create(reply_permissions_of(config.agents), 1);
    CHECK(ways != nullptr);
    // Each as if from another router, so that the ways of requests replace none of them.
    for (std::uint32_t i = 0; i < population.partners(); ++i) {
        const auto [sender, receiver] = population.partner(i);
        ways->open(ways->namer().from_agent(agent_id(sender), agent_id(receiver)),
                   routing::WaysBack::opener(64 + i, 0, false),
                   0);
    }
    routing::TenantSlots slots = slots_of_tenants(config);
    return std::make_shared<routing::AccessTable>(
        rules, slots, ways, std::make_shared<routing::AccessCounts>());
}

// The senders receive nothing, so they would never earn the credit that makes ACKs free.
std::shared_ptr<routing::RateLedger> ledger_for(const Population& population, routing::Fib& fib) {
    auto ledger = std::make_shared<routing::RateLedger>(
        std::array<std::uint64_t, 2>{routing::mix(1), routing::mix(2)});
    ledger->meters = routing::AgentMeters::create(fib, {});
    CHECK(ledger->meters != nullptr);
    for (std::uint32_t i = 0; i < population.senders(); ++i) {
        const routing::FibEntry& sender = *fib.find(agent_id(population.sender(i)));
        ledger->meters->at(sender.agent_slot).report_bytes = UINT32_MAX;
    }
    return ledger;
}

}  // namespace

routing::TenantSlot tenant_slot_of(const Population& population, std::uint32_t number) noexcept {
    const bool sends = population.is_sender(number);
    const std::uint32_t place = place_of_agent(population, number);
    if (population.tenants_in_turn != 0) {
        return static_cast<routing::TenantSlot>(place % population.tenants_in_turn + 1);
    }
    if (population.configured_tenants != 0) {
        const std::uint32_t turn = sends ? place : place / std::max(population.providers, 1U);
        return static_cast<routing::TenantSlot>(turn % population.configured_tenants + 1);
    }
    const bool provides =
        sends ? answers_provider(population, number) : is_provider(population, number);
    const unsigned first = provides ? kFirstOfProviders : kFirstOfOthers;
    const unsigned block = agent_seed(number) % (kTenants / 4 / kIsolatedGroups);
    const unsigned tenant = sends && !provides
                                ? agent_seed(number) % kFirstOfProviders
                                : first + block * kIsolatedGroups + place % kIsolatedGroups;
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

void isolate_tenants(controlplane::Config& config) {
    for (unsigned i = kFirstOfProviders; i < kFirstOfOthers; ++i) {
        config.tenants[i].accept_from.clear();
        for (unsigned other = i % kIsolatedGroups; other < kTenants; other += kIsolatedGroups) {
            config.tenants[i].accept_from.push_back(config.tenants[other].name);
        }
    }
}

std::function<bool(std::uint32_t, std::uint32_t)> allowed_pairs(const controlplane::Config& config,
                                                                const Population& population) {
    const auto access =
        population.configured_tenants == 0 ? nullptr : access_table_of(config, population);
    if (access == nullptr) {
        return {};
    }
    return [access, population](std::uint32_t from, std::uint32_t to) {
        return access->rules().accepts(access->index_of(tenant_slot_of(population, from)),
                                       access->index_of(tenant_slot_of(population, to)));
    };
}

void add_rules(const controlplane::Config& config,
               const Population& population,
               routing::Fib& fib,
               dataplane::ForwardingState& state) {
    routing::TenantSlots slots = slots_of_tenants(config);
    state.access = access_table_of(config, population);
    if (const auto limits = controlplane::rate_limits_of(config, nullptr, slots)) {
        limits->ledger = ledger_for(population, fib);
        state.rate_limits = limits;
    }
    state.priority_caps = priority_caps_of(config, slots);
    if (auto names = exclusive_names_of(config.tenants, true); !names.empty()) {
        state.name_owners = std::make_shared<routing::NameOwners>(std::move(names), slots);
    }
}

}  // namespace posthaste::tools
