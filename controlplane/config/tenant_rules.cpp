// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/tenant_rules.h"

#include <algorithm>
#include <utility>

#include "routing/access/ways_back.h"
#include "routing/identity/credentials.h"

namespace posthaste::controlplane {

static_assert(kTenantsMax <= routing::AccessRules::kRulesMax);

bool covers_key_ids(const std::string& beginning) {
    const auto first = routing::AgentId::from_text(
        routing::key_id({}).to_text().replace(0, beginning.size(), beginning));
    return beginning.size() >= kKeyIdBeginning.size() && first && routing::is_key_id(*first);
}

bool may_use_port(const TenantConfig& tenant, const std::string& port) {
    return tenant.ports.empty() || std::ranges::count(tenant.ports, port) != 0;
}

std::string place_of(const Config& config, FileLine line) {
    return config.path + ":" + std::to_string(line.number);
}

std::vector<routing::AccessRule> access_rules_of(const Config& config) {
    std::vector<routing::AccessRule> rules;
    rules.reserve(config.tenants.size());
    for (const TenantConfig& tenant : config.tenants) {
        rules.push_back({.tenant = tenant.name,
                         .accept_from = tenant.accept_from,
                         .enforce = tenant.enforce,
                         .place = place_of(config, tenant.accept_from_line)});
    }
    return rules;
}

routing::ExclusiveNames exclusive_names_of(std::span<const TenantConfig> tenants, bool enforce) {
    std::vector<routing::ExclusiveName> items;
    for (const TenantConfig& tenant : tenants) {
        if (!tenant.exclusive || tenant.enforce != enforce) {
            continue;
        }
        const std::uint64_t number = routing::tenant_number(tenant.name);
        for (const std::string& rule : tenant.capabilities) {
            items.push_back(
                {rule.substr(0, rule.find('*')), rule.ends_with('*'), tenant.name, number});
        }
    }
    return routing::ExclusiveNames(std::move(items));
}

std::string exclusive_refusal(const routing::ExclusiveNames& names,
                              std::span<const routing::Offer> offers,
                              std::uint64_t tenant) {
    for (const routing::Offer& offer : offers) {
        if (const auto* const item = names.against(offer.kind, offer.text, tenant)) {
            const std::string what = offer.kind == routing::OfferKind::name
                                         ? offer.text
                                         : offer.text + " overlaps " + item->text +
                                               (item->is_beginning ? "*" : "") + ", which";
            return what + " is exclusive to tenant " + item->tenant;
        }
    }
    return {};
}

std::size_t reply_permissions_of(const AgentsConfig& agents) noexcept {
    return agents.reply_permissions_max != 0 ? agents.reply_permissions_max
                                             : routing::WaysBack::entries_for(agents.agents_max);
}

}  // namespace posthaste::controlplane
