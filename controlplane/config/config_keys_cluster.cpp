// SPDX-License-Identifier: BSD-3-Clause
// The rows of [cluster] and [store].
#include <algorithm>

#include "controlplane/config/config_field.h"
#include "controlplane/config/config_table.h"

namespace posthaste::controlplane {

namespace {

constexpr std::int64_t kPathBytesMax = 512;

std::string write_keyring(Source source) {
    const ClusterConfig& cluster = *std::get<const ClusterConfig*>(source);
    return cluster.address && cluster.keyring.empty() ? "off" : cluster.keyring;
}

constexpr KeyRow kClusterKeys[] = {
    field<&ClusterConfig::address>(
        {.name = "address",
         .rule = TextRule::own_address,
         .example = "10.9.0.1",
         .help = "Management address of this router, on a kernel interface. A subnet selects this "
                 "host's address in that subnet. auto prefers IPv4 and the interface of the "
                 "default route. Not set: clustering is disabled."}),
    field<&ClusterConfig::name>(
        {.name = "name",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .help = "Name of the cluster. Routers of another cluster are refused."}),
    field<&ClusterConfig::node>(
        {.name = "node",
         .min = 1,
         .max = 128,
         .rule = TextRule::node,
         .example = "west-1",
         .help = "Name of this router in the cluster. It must be unique and must never change. Not "
                 "set: [system] name if set, otherwise the name recorded in the store unless that "
                 "is posthaste, otherwise the host name, with '-' for each character that a name "
                 "cannot have."}),
    field<&ClusterConfig::port>(
        {.name = "port",
         .min = 1,
         .max = 65'535,
         .help = "Port of the membership protocol, UDP and TCP. Serf uses 7946."}),
    field<&ClusterConfig::route_port>(
        {.name = "route_port",
         .min = 1,
         .max = 65'535,
         .help = "TCP port on which routers exchange the routes to their agents."}),
    field<&ClusterConfig::seeds>(
        {.name = "seeds",
         .max = 64,
         .item_max = 260,
         .rule = TextRule::seed,
         .reloadable = true,
         .example = "10.9.0.2, 10.9.0.3:7946",
         .help = "Seed members (routers or Serf agents) used to join the cluster. They are tried "
                 "until one responds, and again whenever this router has no peers. A host name "
                 "expands to all its addresses and need not resolve at startup. Write an IPv6 "
                 "address with a port as [ADDRESS]:PORT."}),
    field<&ClusterConfig::profile>(
        {.name = "profile",
         .words = "lan, wan, local, fast",
         .help = "Timing of failure detection. A crashed member is detected after about 5 s (lan), "
                 "30 s (wan), 4 s (local) or 1 s (fast). All members need the same profile."}),
    written_by(
        write_keyring,
        field<&ClusterConfig::keyring>(
            {.name = "keyring",
             .min = 2,
             .max = kPathBytesMax,
             .rule = TextRule::path_or_off,
             .example = "/var/lib/posthaste/keyring",
             .help =
                 "File of base64 encryption keys (16, 24 or 32 bytes), one per line. The first key "
                 "is "
                 "used to encrypt. The file must be accessible only to its owner. The router saves "
                 "key "
                 "changes to it, so its directory must be writable. off: no encryption, and any "
                 "router that reaches the management address can join.",
             .access_default = "off on loopback; required for any other address"})),
    field<&ClusterConfig::label>(
        {.name = "label",
         .min = 1,
         .max = 255,
         .example = "production",
         .help = "Label of membership packets, sent in clear text. All members need the same "
                 "label. Serf before 0.10 does not support labels."}),
    field<&ClusterConfig::fabric_address>(
        {.name = "fabric_address",
         .rule = TextRule::host,
         .example = "198.51.100.1",
         .help = "Address to which other routers send frames for agents of this router. It must "
                 "belong to a fabric port. Not set: the first address of the first fabric port."}),
    field<&ClusterConfig::announce>(
        {.name = "announce",
         .min = 2,
         .max = 64,
         .rule = TextRule::endpoint,
         .example = "203.0.113.1:7946",
         .help =
             "Address advertised to other members when this router is behind NAT or a published "
             "port. The port defaults to the local port. Not set: the local address."}),
    field<&ClusterConfig::announce_route_port>(
        {.name = "announce_route_port",
         .min = 0,
         .max = 65'535,
         .help =
             "Port advertised to other routers for route_port behind NAT. 0: same as route_port."}),
    field<&ClusterConfig::announce_fabric>(
        {.name = "announce_fabric",
         .min = 2,
         .max = 64,
         .rule = TextRule::endpoint,
         .example = "203.0.113.1:4748",
         .help = "Fabric address advertised to other routers when this router is behind NAT. The "
                 "port defaults to the local port. Not set: the announce address, if cluster and "
                 "fabric use the same local address."}),
    field<&ClusterConfig::routers_max>({.name = "routers_max",
                                        .min = 2,
                                        .max = 1'000,
                                        .help = "Maximum number of routers in the cluster."}),
    field<&ClusterConfig::claims_max>(
        {.name = "claims_max",
         .min = 1'024,
         .max = 16'777'216,
         .help = "Capacity of the claim table. A claim states which router an agent is attached "
                 "to. Withdrawn claims and capability lists count too. At most agents_max claims "
                 "become routes. If agents_max is set, or all ports are sockets, the default is "
                 "2.5 times agents_max, and at least 32768."}),
    field<&ClusterConfig::max_version_drift>(
        {.name = "max_version_drift",
         .min = 1,
         .max = 1'000'000'000,
         .reloadable = true,
         .help =
             "Number of updates that this router may lag behind another before it requests them "
             "immediately. A smaller lag is usually resolved by updates already in flight."}),
    field<&ClusterConfig::push_ms>({.name = "push_ms",
                                    .min = 1,
                                    .max = 1'000,
                                    .unit = "ms",
                                    .reloadable = true,
                                    .help = "Interval over which changes to local agents are "
                                            "batched before they are sent to other routers."}),
    field<&ClusterConfig::digest_ms>(
        {.name = "digest_ms",
         .min = 100,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Interval at which this router compares its claims with those of another router, "
                 "to find missed changes."}),
    field<&ClusterConfig::discovery_rate>(
        {.name = "discovery_rate",
         .min = 0,
         .max = 10'000,
         .help = "Maximum number of unknown agents and capabilities looked up at other routers per "
                 "second."}),
    field<&ClusterConfig::forget_ms>({.name = "forget_ms",
                                      .min = 60'000,
                                      .max = 30 * kDayMs,
                                      .unit = "ms",
                                      .reloadable = true,
                                      .help = "Time after which a router that failed or left is "
                                              "removed, with the routes to its agents."}),

    field<&StoreConfig::path>(
        {.name = "path",
         .min = 2,
         .max = kPathBytesMax,
         .rule = TextRule::path,
         .example = "/var/lib/posthaste/posthaste.db",
         .help = "SQLite file for registrations and this router's generation number. Not set: "
                 "registrations survive only if the router restarts within one minute."}),
    field<&StoreConfig::commit_ms>({.name = "commit_ms",
                                    .min = 0,
                                    .max = 1'000,
                                    .unit = "ms",
                                    .help = "Group commit interval. Registrations are written in "
                                            "one batch and acknowledged after the write."}),
};

static_assert(std::ranges::is_sorted(kClusterKeys, std::less{}, &KeyRow::section));

}  // namespace

std::span<const KeyRow> config_keys_of_cluster() {
    return kClusterKeys;
}

}  // namespace posthaste::controlplane
