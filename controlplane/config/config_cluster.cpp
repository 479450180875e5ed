// SPDX-License-Identifier: BSD-3-Clause
// Checks of [cluster], and of the ports it needs.
#include <algorithm>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/config_values.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/ip_routes.h"
#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Role;

// The first fabric port that receives at the address; null: none.
const PortConfig* fabric_port_at(const Config& config, const routing::IpAddress& address) {
    const auto has_it = [&address](const routing::Prefix& own) {
        return sockets_overlap(own.address, address);
    };
    const auto port = std::ranges::find_if(config.ports, [&](const PortConfig& one) {
        return one.role == Role::fabric && std::ranges::any_of(one.addresses, has_it);
    });
    return port == config.ports.end() ? nullptr : &*port;
}

void check_seeds(const ClusterConfig& cluster, Findings& findings) {
    for (const std::string& text : cluster.seeds) {
        const auto seed = host_endpoint_from_text(text);
        if (seed && seed->address.family != cluster.address->family) {
            findings.add(SectionKind::cluster,
                         "seeds",
                         "'" + text + "' has another address family than [cluster] address",
                         "addresses of the same family");
            return;
        }
    }
}

void check_announced(const char* key,
                     const std::string& text,
                     const std::optional<routing::IpAddress>& local,
                     Findings& findings) {
    if (const auto announced = host_endpoint_from_text(text);
        announced && local && announced->address.family != local->family) {
        findings.add(SectionKind::cluster,
                     key,
                     "another address family than that of the local address " + local->to_text(),
                     "an address of the same family");
    }
}

void check_fabric(const Config& config, Findings& findings) {
    const auto& wanted = config.cluster.fabric_address;
    if (wanted && fabric_port_at(config, *wanted) == nullptr) {
        findings.add(SectionKind::cluster,
                     "fabric_address",
                     "not an address of a fabric port",
                     "one of the addresses of a port with role = fabric");
    } else if (!wanted && !cluster_fabric_address(config)) {
        findings.add(findings.line_of(SectionKind::cluster),
                     "cluster",
                     "no fabric port has an address; other routers need one to send frames here");
    }
}

// Static agents always need a claim. Agents that register can be refused.
void check_claims(const Config& config, Findings& findings) {
    const std::size_t fixed = config.static_agents.size();
    if (fixed > config.cluster.claims_max) {
        findings.add(SectionKind::cluster,
                     "claims_max",
                     "fewer than the " + std::to_string(fixed) + " [agent] sections",
                     "at least " + std::to_string(fixed));
    }
}

}  // namespace

std::string cluster_node(const Config& config) {
    const ClusterConfig& cluster = config.cluster;
    const std::string& node = cluster.node.empty() ? cluster.default_node : cluster.node;
    return node.empty() ? config.system.name : node;
}

std::optional<routing::IpAddress> cluster_fabric_address(const Config& config) {
    if (config.cluster.fabric_address) {
        return config.cluster.fabric_address;
    }
    for (const PortConfig& port : config.ports) {
        if (port.role != Role::fabric || port.addresses.empty()) {
            continue;
        }
        // A socket on all addresses has that of the gossip, too.
        const auto& gossip = config.cluster.address;
        if (!port.addresses.front().address.is_any()) {
            return port.addresses.front().address;
        }
        if (gossip && fabric_port_at(config, *gossip) == &port) {
            return gossip;
        }
    }
    return std::nullopt;
}

std::uint16_t cluster_fabric_udp_port(const Config& config) {
    const auto address = cluster_fabric_address(config);
    const PortConfig* const port = address ? fabric_port_at(config, *address) : nullptr;
    return port != nullptr ? udp_port_of(config, *port) : config.dataplane.udp_port;
}

// Members have one UDP port at all their addresses.
std::vector<routing::IpAddress> further_fabric_addresses(const Config& config) {
    const auto first = cluster_fabric_address(config);
    std::vector<routing::IpAddress> further;
    for (const PortConfig& port : config.ports) {
        if (first && port.role == Role::fabric && !port.addresses.empty() &&
            !port.addresses.front().address.is_any() &&
            udp_port_of(config, port) == cluster_fabric_udp_port(config) &&
            further.size() + 1 < kFabricAddressesMax &&
            std::ranges::find(port.addresses, *first, &routing::Prefix::address) ==
                port.addresses.end()) {
            further.push_back(port.addresses.front().address);
        }
    }
    return further;
}

void check_cluster(const Config& config, Findings& findings) {
    const ClusterConfig& cluster = config.cluster;
    const int line = findings.line_of(SectionKind::cluster);
    if (line == 0 || findings.is_broken(SectionKind::cluster)) {
        return;
    }
    if (!cluster.address) {
        if (!cluster.seeds.empty() || !cluster.keyring.empty() || !cluster.label.empty() ||
            !cluster.node.empty() || cluster.fabric_address || !cluster.announce.empty() ||
            !cluster.announce_fabric.empty()) {
            findings.add(
                line, "cluster", "address: missing; allowed: a management address of this router");
        }
        return;
    }
    if (cluster.port == cluster.route_port) {
        findings.add(SectionKind::cluster,
                     "route_port",
                     "already used by the membership protocol",
                     "any port except " + std::to_string(cluster.port));
    }
    if (!is_node_name(cluster_node(config))) {
        findings.add(
            line,
            "cluster",
            "[system] name '" + cluster_node(config) +
                "' is not a valid node name; allowed: node = a name of A-Z, a-z, 0-9, '.' and '-'");
    }
    check_seeds(cluster, findings);
    check_fabric(config, findings);
    check_announced("announce", cluster.announce, cluster.address, findings);
    check_announced(
        "announce_fabric", cluster.announce_fabric, cluster_fabric_address(config), findings);
    check_claims(config, findings);
}

}  // namespace posthaste::controlplane
