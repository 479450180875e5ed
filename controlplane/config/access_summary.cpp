// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/access_summary.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <vector>

#include "controlplane/config/access_defaults.h"
#include "controlplane/config/config_values.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/tenant_rules.h"
#include "routing/access/access_rules.h"

namespace posthaste::controlplane {

namespace {

std::string row(const std::string& subject, const std::string& who, const std::string& settings) {
    return "  " + subject + ": " + who + (settings.empty() ? "" : " (" + settings + ")") + '\n';
}

std::string who_may_register(const Config& config, const PortConfig& port) {
    if (port.own_host_only) {
        return "any program on this host, and a gate's clients with a verified certificate";
    }
    if (port.identity == IdentityMode::key) {
        return "anyone who creates a key file";
    }
    if (port.identity == IdentityMode::open) {
        return is_on_loopback(port) ? "any program on this host, and all clients of its gates"
                                    : "anyone who reaches the port";
    }
    const auto may_use = [&port](const TenantConfig& each) {
        return may_use_port(each, port.name);
    };
    const std::string tenants =
        joined(config.tenants | std::views::filter(may_use), ", ", &TenantConfig::name);
    return tenants.empty() ? "nobody, because no tenant may use this port"
                           : "agents with the secret of tenant " + tenants;
}

std::string port_row(const Config& config, const PortConfig& port) {
    if (port.role == dataplane::Role::fabric) {
        return row("port " + port.name, "no agents; it accepts only known routers", "");
    }
    return row("port " + port.name,
               who_may_register(config, port),
               (port.own_host_only ? "" : "identity = " + write_value(port.identity) + ", ") +
                   "source_check = " + write_value(port.source_check));
}

std::string cluster_row(const ClusterConfig& cluster) {
    if (!cluster.keyring.empty()) {
        return row("cluster", "routers with a key of the keyring", "keyring = " + cluster.keyring);
    }
    return row("cluster",
               cluster.address->is_loopback() ? "any router on this host"
                                              : "any router that reaches the management address",
               "keyring = off");
}

std::string callers_of(const TenantConfig& tenant) {
    if (tenant.accept_from.empty() || !tenant.enforce) {
        return "by anyone";
    }
    std::vector<std::string_view> callers{tenant.name};
    for (const std::string& item : tenant.accept_from) {
        if (item != tenant.name) {
            callers.push_back(item == routing::kAllTenantsWord ? "all other tenants"
                              : item == routing::kNoTenantWord ? "agents without a tenant"
                                                               : std::string_view(item));
        }
    }
    return (callers.size() == 1 ? "only by " : "by ") + joined(callers);
}

std::string tenant_row(const TenantConfig& tenant) {
    const std::string accepted =
        tenant.accept_from.empty() ? std::string(kAnyoneWord) : joined(tenant.accept_from);
    std::string text = "called " + callers_of(tenant);
    std::string settings = "accept_from = " + accepted;
    if (!tenant.capabilities.empty()) {
        text += (tenant.exclusive && tenant.enforce ? "; no others may offer "
                                                    : "; others may also offer ") +
                joined(tenant.capabilities);
        settings += "; exclusive = " + write_value(tenant.exclusive);
    }
    return row("tenant " + tenant.name, text, settings + (tenant.enforce ? "" : "; enforce = no"));
}

}  // namespace

std::string access_summary(const Config& config) {
    std::string text = "who may register:\n";
    for (const PortConfig& port : config.ports) {
        text += port_row(config, port);
    }
    text += config.cluster.address ? cluster_row(config.cluster) : "";
    text += "who may call whom:\n";
    for (const TenantConfig& tenant : config.tenants) {
        text += tenant_row(tenant);
    }
    if (has_agents_without_tenant(config)) {
        const std::string offers = config.tenants.empty()
                                       ? ""
                                       : "; may offer any name that is not exclusive, and then get "
                                         "its messages from all tenants";
        text += row("agents without a tenant", "called by anyone" + offers, "");
    }
    return text;
}

}  // namespace posthaste::controlplane
