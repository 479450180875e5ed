// SPDX-License-Identifier: BSD-3-Clause
// Checks of tenants, and of what ports demand of agents.
#include <algorithm>

#include <map>
#include "controlplane/config/config_findings.h"
#include "controlplane/config/saved_text.h"
#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

namespace {

// A UUID, or the beginning of one and a star.
bool is_id_rule(const std::string& rule) {
    std::string id = rule;
    if (rule.size() > 1 && rule.ends_with('*')) {
        id = routing::AgentId{}.to_text().replace(0, rule.size() - 1, rule, 0, rule.size() - 1);
    }
    return routing::AgentId::from_text(id).has_value();
}

// A capability name, or the beginning of one and a star.
bool is_capability_rule(const std::string& rule) {
    return routing::is_capability_name(rule.ends_with('*') ? rule.substr(0, rule.size() - 1) + 'a'
                                                           : rule);
}

void check_tenant(const Config& config, const TenantConfig& tenant, Findings& findings) {
    const auto check = [&](const char* key,
                           const std::vector<std::string>& items,
                           const auto& is_valid,
                           const char* allowed) {
        if (const auto wrong = std::ranges::find_if_not(items, is_valid); wrong != items.end()) {
            findings.add(tenant.line.number,
                         *find_key(SectionKind::tenant, key),
                         "'" + *wrong + "' is not valid here",
                         allowed);
        }
    };
    const auto is_edge_port = [&config](const std::string& name) {
        const auto port = std::ranges::find(config.ports, name, &PortConfig::name);
        return port != config.ports.end() && port->role == dataplane::Role::edge;
    };
    check("ids", tenant.ids, is_id_rule, "UUIDs, or their beginnings with a star, as in 7e57*");
    check("capabilities",
          tenant.capabilities,
          is_capability_rule,
          "names, or their beginnings with a star, as in vision/*");
    check("ports", tenant.ports, is_edge_port, "names of edge ports");
}

void check_id_overlaps(const Config& config, Findings& findings) {
    std::multimap<std::string, const TenantConfig*> all;
    for (const TenantConfig& tenant : config.tenants) {
        for (const std::string& item : tenant.ids) {
            all.emplace(id_beginning(item), &tenant);
        }
    }
    const auto wider = std::ranges::adjacent_find(all, [](const auto& first, const auto& next) {
        return next.first.starts_with(first.first);
    });
    if (wider != all.end()) {
        findings.add(
            std::next(wider)->second->line.number,
            *find_key(SectionKind::tenant, "ids"),
            "tenant " + wider->second->name + " has all ids that begin with " + wider->first,
            "each id once");
    }
}

void check_port_demands(const Config& config, const PortConfig& port, Findings& findings) {
    const auto fail = [&](const char* key, const char* why, const char* allowed) {
        findings.add(port.line.number, *find_key(SectionKind::port, key), why, allowed);
    };
    if (port.role == dataplane::Role::fabric && port.wants_keys()) {
        fail("role",
             "identity, require_cookie and source_check = tag are for agents",
             "edge, or none of these keys");
    }
    if (port.identity == IdentityMode::token && config.tenants.empty()) {
        fail("identity",
             "there is no [tenant NAME], so no agent could register",
             "open, key, or token with a tenant");
    }
}

}  // namespace

std::string id_beginning(const std::string& item) {
    return lower_case(item.substr(0, item.find('*')));
}

void check_identity(const Config& config, Findings& findings) {
    check_id_overlaps(config, findings);
    for (const TenantConfig& tenant : config.tenants) {
        check_tenant(config, tenant, findings);
    }
    for (const PortConfig& port : config.ports) {
        check_port_demands(config, port, findings);
    }
}

}  // namespace posthaste::controlplane
