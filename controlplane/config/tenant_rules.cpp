// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/tenant_rules.h"

namespace posthaste::controlplane {

static_assert(kTenantsMax <= routing::AccessRules::kRulesMax);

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

}  // namespace posthaste::controlplane
