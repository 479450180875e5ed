// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/access_defaults.h"

#include <algorithm>
#include <string>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/config_table.h"

namespace posthaste::controlplane {

namespace {

void derive_for_port(PortConfig& port, bool has_tenants, Findings& findings) {
    const int line = port.line.number;
    if (!findings.has_key(line, "identity")) {
        if (has_tenants) {
            port.identity = IdentityMode::token;
        } else if (is_on_loopback(port)) {
            port.own_host_only = true;
        } else {
            findings.add(line,
                         *find_key(SectionKind::port, "identity"),
                         "other hosts can reach this port, so say who may register: add [tenant " +
                             std::string(kDefaultTenant) +
                             "] with secret_file = " + std::string(kDefaultSecretFile) +
                             " to require a secret, or identity = open to admit anyone",
                         "");
        }
    }
    if (port.identity != IdentityMode::open && !findings.has_key(line, "source_check")) {
        port.source_check = dataplane::SourceCheck::tag;
    }
}

void derive_for_tenant(TenantConfig& tenant, const Findings& findings) {
    if (!findings.has_key(tenant.line.number, "accept_from")) {
        tenant.accept_from = {tenant.name};
    } else if (std::ranges::contains(tenant.accept_from, kAnyoneWord)) {
        tenant.accept_from.clear();
    }
    if (!findings.has_key(tenant.line.number, "exclusive")) {
        tenant.exclusive = !tenant.capabilities.empty();
    }
}

}  // namespace

bool is_on_loopback(const PortConfig& port) {
    return port.is_socket() && std::ranges::all_of(port.addresses, [](const routing::Prefix& own) {
               return own.address.is_loopback();
           });
}

void apply_access_defaults(Config& config, Findings& findings) {
    for (PortConfig& port : config.ports) {
        if (port.role == dataplane::Role::edge && !findings.is_broken(port.line.number)) {
            derive_for_port(port, !config.tenants.empty(), findings);
        }
    }
    for (TenantConfig& tenant : config.tenants) {
        derive_for_tenant(tenant, findings);
    }
    // `auto` may choose loopback today, and another address at the next start.
    const ClusterConfig& cluster = config.cluster;
    const bool is_reachable =
        cluster.address && (!cluster.address->is_loopback() || cluster.address_choice == "auto");
    if (is_reachable && !findings.has_key(findings.line_of(SectionKind::cluster), "keyring")) {
        findings.add(SectionKind::cluster,
                     "keyring",
                     "other hosts can reach the management address, so say who may join: add "
                     "keyring = FILE with a key that all routers share, or keyring = off to admit "
                     "any router",
                     "");
    }
}

}  // namespace posthaste::controlplane
