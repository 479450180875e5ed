// SPDX-License-Identifier: BSD-3-Clause
// Checks of tenants, and of what ports demand of agents.
#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "controlplane/config/access_defaults.h"
#include "controlplane/config/config_findings.h"
#include "controlplane/config/near_word.h"
#include "controlplane/config/saved_text.h"
#include "controlplane/config/tenant_rules.h"
#include "routing/access/access_rules.h"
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
    check("ids", tenant.ids, is_id_rule, "UUIDs, or prefixes ending in '*', as in 7e57*");
    check("capabilities",
          tenant.capabilities,
          is_capability_rule,
          "names, or prefixes ending in '*', as in vision/*");
    check("ports", tenant.ports, is_edge_port, "names of edge ports");
}

// Short beginnings leave out the key ids, so each call compares only one of these two kinds with
// the other items. False: two overlap.
bool check_id_overlaps(const Config& config, bool with_key_ids, Findings& findings) {
    std::multimap<std::string, const TenantConfig*> all;
    for (const TenantConfig& tenant : config.tenants) {
        for (const std::string& item : tenant.ids) {
            const std::string beginning = id_beginning(item);
            if (with_key_ids ? beginning.size() >= kKeyIdBeginning.size()
                             : !covers_key_ids(beginning)) {
                all.emplace(beginning, &tenant);
            }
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
    return wider == all.end();
}

void check_accepted_tenants(const Config& config, Findings& findings) {
    std::vector<std::string_view> known{
        routing::kAllTenantsWord, routing::kNoTenantWord, kAnyoneWord};
    for (const TenantConfig& tenant : config.tenants) {
        known.emplace_back(tenant.name);
    }
    const std::set<std::string_view> names(known.begin(), known.end());
    for (const TenantConfig& tenant : config.tenants) {
        const auto wrong = std::ranges::find_if_not(
            tenant.accept_from, [&names](const std::string& item) { return names.contains(item); });
        if (wrong == tenant.accept_from.end()) {
            continue;
        }
        const std::string_view near = near_word(lower_case(*wrong), known);
        findings.add(tenant.line.number,
                     *find_key(SectionKind::tenant, "accept_from"),
                     "there is no [tenant " + *wrong + "]" +
                         (near.empty() ? "" : ", did you mean " + std::string(near) + "?"),
                     "names of tenants, @tenants for all of them, @anonymous for agents without "
                     "one, or @anyone");
    }
}

// In the order of their beginnings, a rule with a star comes just before the rules that it covers.
void check_exclusive_lists(const Config& config, Findings& findings) {
    struct Listed {
        const TenantConfig* tenant;
        const std::string* rule;
    };

    std::multimap<std::pair<std::string, bool>, Listed> all;  // by beginning, and: it is a name
    for (const TenantConfig& tenant : config.tenants) {
        if (!tenant.exclusive || findings.is_broken(tenant.line.number)) {
            continue;
        }
        if (tenant.capabilities.empty()) {
            findings.add(tenant.line.number,
                         *find_key(SectionKind::tenant, "exclusive"),
                         "the tenant has no list of capabilities to keep for itself",
                         "no, or yes with capabilities");
        }
        for (const std::string& rule : tenant.capabilities) {
            all.emplace(std::pair(rule.substr(0, rule.find('*')), !rule.ends_with('*')),
                        Listed{&tenant, &rule});
        }
    }
    auto wide = all.begin();
    for (auto next = wide; next != all.end(); ++next) {
        const auto& [beginning, is_name] = wide->first;
        if (is_name ? next->first != wide->first : !next->first.first.starts_with(beginning)) {
            wide = next;
        } else if (next->second.tenant != wide->second.tenant) {
            findings.add(next->second.tenant->line.number,
                         *find_key(SectionKind::tenant, "capabilities"),
                         *next->second.rule + " overlaps " + *wide->second.rule + " of tenant " +
                             wide->second.tenant->name + ", and both tenants are exclusive",
                         "each capability in one tenant, or exclusive = no in both to share it");
        }
    }
}

// A default must not take from another tenant the names that its own section grants.
void check_default_exclusive(const Config& config, Findings& findings) {
    std::vector<TenantConfig> by_default;
    std::map<std::string, std::string> tenant_by_rule;
    for (const TenantConfig& tenant : config.tenants) {
        if (tenant.exclusive && tenant.enforce &&
            !findings.has_key(tenant.line.number, "exclusive")) {
            by_default.push_back(tenant);
            for (const std::string& rule : tenant.capabilities) {
                tenant_by_rule.emplace(rule, tenant.name);
            }
        }
    }
    const routing::ExclusiveNames names = exclusive_names_of(by_default, true);
    const auto rival_of = [&](const std::string& rule) -> std::string {
        const std::string beginning = rule.substr(0, rule.find('*'));
        if (const auto* const wider = names.against(routing::OfferKind::name, beginning, 0)) {
            return wider->tenant;
        }
        const auto next = tenant_by_rule.lower_bound(beginning);
        const bool covers_next = rule.ends_with('*') && next != tenant_by_rule.end() &&
                                 next->first.starts_with(beginning);
        return covers_next ? next->second : "";
    };
    for (const TenantConfig& tenant : config.tenants) {
        for (const std::string& rule : tenant.capabilities) {
            if (const std::string rival = tenant.exclusive ? "" : rival_of(rule); !rival.empty()) {
                findings.add(tenant.line.number,
                             *find_key(SectionKind::tenant, "capabilities"),
                             std::format("{0} overlaps the names of tenant {1}, which is exclusive "
                                         "by default; in [tenant {1}], set exclusive = no to share "
                                         "them, or exclusive = yes to keep them",
                                         rule,
                                         rival),
                             "");
            }
        }
    }
}

// Static agents have no tenant.
void check_static_offers(const Config& config, Findings& findings) {
    const routing::ExclusiveNames names = exclusive_names_of(config.tenants, true);
    const auto check = [&](SectionKind kind, const auto& sections) {
        for (const auto& section : sections) {
            const std::string why =
                exclusive_refusal(names, routing::offers_from_texts(section.capabilities), 0);
            if (!why.empty()) {
                findings.add(section.line.number,
                             *find_key(kind, "capabilities"),
                             why,
                             "capabilities that no tenant lists, or exclusive = no in that tenant");
            }
        }
    };
    if (!names.empty()) {
        check(SectionKind::agent, config.static_agents);
        check(SectionKind::route, config.routes);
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
    if (port.role == dataplane::Role::fabric &&
        (port.agent_messages_per_second | port.agent_bytes_per_second) != 0) {
        fail(kRateKeys[port.agent_messages_per_second != 0 ? 0 : 1],
             "an agent is limited at its own router, not on a fabric port",
             "0, or role = edge");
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
    if (check_id_overlaps(config, false, findings)) {
        check_id_overlaps(config, true, findings);
    }
    check_accepted_tenants(config, findings);
    check_exclusive_lists(config, findings);
    check_default_exclusive(config, findings);
    check_static_offers(config, findings);
    for (const TenantConfig& tenant : config.tenants) {
        check_tenant(config, tenant, findings);
    }
    for (const PortConfig& port : config.ports) {
        check_port_demands(config, port, findings);
    }
}

}  // namespace posthaste::controlplane
