// SPDX-License-Identifier: BSD-3-Clause
// The rows of the sections that occur at most once, and config_keys(), which joins all rows.
#include <algorithm>
#include <vector>

#include "controlplane/config/auto_workers.h"
#include "controlplane/config/config_field.h"
#include "controlplane/config/config_table.h"
#include "controlplane/config/joined.h"
#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/cache_admission.h"
#include "routing/pattern/pattern.h"

namespace posthaste::controlplane {

namespace {

// The longest path of a Unix socket, without its terminating zero byte.
constexpr std::int64_t kSocketBytesMax = 107;

constexpr std::int64_t kTtlMaxMs = routing::CacheLifetimes::kMaxMs;
constexpr std::int64_t kCacheKbMax = 1'048'576;

constexpr KeyRow kGeneralKeys[] = {
    field<&SystemConfig::name>({.name = "name",
                                .min = 1,
                                .max = 32,
                                .rule = TextRule::name,
                                .help = "Name of this router. The lock file, the sockets and the "
                                        "hugepage files are named after it."}),
    field<&SystemConfig::run_dir>(
        {.name = "run_dir",
         .min = 2,
         .max = 64,
         .rule = TextRule::path,
         .help = "Directory of the lock file and the sockets. It is created if missing.",
         .socket_default = "/run/posthaste if the user may write there, else "
                           "$XDG_RUNTIME_DIR/posthaste or /tmp/posthaste-UID"}),
    field<&SystemConfig::log_level>({.name = "log_level",
                                     .words = "error, warning, notice, info, debug",
                                     .reloadable = true,
                                     .help = "Lowest severity that is logged."}),
    field<&SystemConfig::drain_ms>(
        {.name = "drain_ms",
         .min = 0,
         .max = 600'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Graceful shutdown timeout: how long the router keeps forwarding after SIGTERM "
                 "while agents and other routers move their traffic elsewhere. It exits earlier "
                 "once its agents have been notified and traffic has stopped."}),
    field<&SystemConfig::ignore_advice>(
        {.name = "ignore_advice",
         .max = 64,
         .item_max = 64,
         .reloadable = true,
         .example = "settings_differ:agents_max",
         .help = "Security gaps that are intended, and appear in no check, log or alert. Each item "
                 "is an advice code, optionally with the name of a port, tenant or key."}),

    field<&EalConfig::hugepages>(
        {.name = "hugepages",
         .help = "Use hugepages. Without them the router runs on any machine, but forwards more "
                 "slowly and supports sockets and software ports (vdevs) only.",
         .socket_default = "no"}),
    field<&EalConfig::memory_mb>(
        {.name = "memory_mb",
         .min = 0,
         .max = 1'048'576,
         .unit = "MiB",
         .help =
             "Memory that DPDK reserves at start. 0: computed from the tables and mbuf pools."}),
    field<&EalConfig::cores>(
        {.name = "cores",
         .max = RTE_MAX_LCORE,
         .item_max = 1'023,
         .example = "0-1",
         .help = "CPU cores. The first runs the control thread, the others run one worker each. "
                 "Not set: chosen from the cores available to the process, preferring those local "
                 "to the NICs."}),
    field<&EalConfig::share_cores>(
        {.name = "share_cores",
         .help = "Allow several threads on one core. An idle worker then yields to other programs. "
                 "Meant for tests and small machines.",
         .socket_default = "yes, unless [eal] cores has a core for each thread; without that key "
                           "the threads run on any core"}),
    field<&EalConfig::extra>(
        {.name = "extra",
         .min = 1,
         .max = 900,
         .example = "--log-level=pmd.net.af_packet:debug",
         .help = "Additional EAL arguments, separated by spaces, for drivers that need them."}),

    field_or_auto<&DataplaneConfig::workers, &DataplaneConfig::workers, kAutoWorkers>(
        {.name = "workers",
         .min = 1,
         .max = RTE_MAX_LCORE - 1,  // one lcore is for the control thread
         .help = "Worker threads, which forward frames. Each polls its ports on its own core. "
                 "auto: one for each of [eal] cores after the first, or 1 without that key. "
                 "Defaults to auto with three or more cores that are not shared."}),
    field<&DataplaneConfig::udp_port>(
        {.name = "udp_port", .min = 1, .max = 65'535, .help = "UDP port of Posthaste frames."}),
    field<&DataplaneConfig::mbufs>(
        {.name = "mbufs",
         .min = 0,
         .max = 16'777'216,
         .help = "Number of mbufs in each NUMA node's frame pool. 0: computed automatically."}),
    field<&DataplaneConfig::rx_descriptors>(
        {.name = "rx_descriptors",
         .min = 32,
         .max = 32'768,
         .help = "Descriptors per receive queue. With a PCI NIC the default is 1024, unless mbufs "
                 "or [eal] memory_mb is set."}),
    field<&DataplaneConfig::tx_descriptors>({.name = "tx_descriptors",
                                             .min = 32,
                                             .max = 32'768,
                                             .help = "Descriptors per transmit queue."}),
    field<&DataplaneConfig::burst>(
        {.name = "burst",
         .min = 1,
         .max = dataplane::kBurstMax,
         .help = "Receive burst size in frames. Smaller bursts reduce latency under load but cost "
                 "more CPU time per frame. PCI NICs require a multiple of 8."}),
    field<&DataplaneConfig::tx_backlog>(
        {.name = "tx_backlog",
         .min = 64,
         .max = 32'768,
         .help =
             "Frames that each worker buffers per port while the port's transmit queue is full."}),
    field<&DataplaneConfig::punt_ring>(
        {.name = "punt_ring",
         .min = 16,
         .max = 32'768,
         .help = "Size in frames of the rings from a worker to the control thread. Each worker has "
                 "one ring per kind of frame: neighbour discovery, registrations, frames without a "
                 "MAC address, unknown capabilities."}),
    field<&DataplaneConfig::inject_ring>({.name = "inject_ring",
                                          .min = 16,
                                          .max = 32'768,
                                          .help = "Size in frames of the ring from the control "
                                                  "thread to a worker. Each worker has one."}),
    field<&DataplaneConfig::ring_budget>(
        {.name = "ring_budget",
         .min = 0,
         .max = 16'777'216,
         .help = "Total size in frames of all workers' punt or inject rings of one kind. To save "
                 "memory, rings shrink to fit, but not below 511 frames. Registration rings and "
                 "the first worker's inject ring keep their size. 0: no limit."}),
    field<&DataplaneConfig::idle_sleep_us>(
        {.name = "idle_sleep_us",
         .min = 0,
         .max = 10'000,
         .unit = "us",
         .help = "Time that an idle worker sleeps between polls. A worker whose ports are all "
                 "af_packet or sockets sleeps until a frame arrives. 0: busy polling.",
         .socket_default = "50"}),
    field<&DataplaneConfig::shed>(
        {.name = "shed",
         .help = "Load shedding: drop low-priority messages first under "
                 "overload. A burst that fits the receive ring is not shed."}),

    field<&AgentsConfig::agents_max>(
        {.name = "agents_max",
         .min = 1,
         .max = 16'000'000,
         .help = "Capacity of the route table: local and remote agents, including static agents "
                 "and routes. Other tables are sized from this value unless configured explicitly.",
         .socket_default = "10000"}),
    field<&AgentsConfig::local_agents_max>(
        {.name = "local_agents_max",
         .min = 0,
         .max = 16'000'000,
         .help = "Maximum number of local agents, which use more memory than remote agents. 0: "
                 "same as agents_max."}),
    field<&AgentsConfig::agents_per_port_max>(
        {.name = "agents_per_port_max",
         .min = 0,
         .max = 16'000'000,
         .reloadable = true,
         .help = "Maximum number of registered agents per port. 0: same as agents_max."}),
    field<&AgentsConfig::reply_permissions_max>(
        {.name = "reply_permissions_max",
         .min = 0,
         .max = 67'108'864,
         .help = "Capacity of the reply permission table, rounded up to a power of two. One-way "
                 "access rules need an entry of 9 bytes for each pair of caller and provider. 0: "
                 "four times agents_max, and at least 2097152."}),
    field<&AgentsConfig::reserve_percent>(
        {.name = "reserve_percent",
         .min = 0,
         .max = 100,
         .unit = "%",
         .reloadable = true,
         .help =
             "Percentage of each shared table and rate that is reserved in equal fair shares for "
             "the edge ports, and again for the tenants. Each may exceed its own reservation but "
             "cannot use another's. Remote agents together count as one port."}),
    field<&AgentsConfig::capabilities_max>({.name = "capabilities_max",
                                            .min = 0,
                                            .max = 64,
                                            .reloadable = true,
                                            .help = "Maximum number of capabilities per agent."}),
    field<&AgentsConfig::lease_default_ms>(
        {.name = "lease_default_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Lease duration for agents that do not request one. Heartbeats renew the lease; "
                 "the agent is removed when it expires."}),
    field<&AgentsConfig::lease_min_ms>(
        {.name = "lease_min_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Minimum lease duration. Shorter requested leases are raised to this value."}),
    field<&AgentsConfig::lease_max_ms>(
        {.name = "lease_max_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Maximum lease duration. Longer requested leases are reduced to this value."}),
    field<&AgentsConfig::registrations_per_second>(
        {.name = "registrations_per_second",
         .min = 1,
         .max = 10'000'000,
         .reloadable = true,
         .help = "Maximum registration rate. Excess registrations are rejected with an error."}),
    field<&AgentsConfig::heartbeats_per_second>(
        {.name = "heartbeats_per_second",
         .min = 1,
         .max = 100'000'000,
         .reloadable = true,
         .help = "Target heartbeat rate. When there are more agents than this, idle agents are "
                 "told to use a longer heartbeat interval.",
         .socket_default = "1000"}),
    field<&AgentsConfig::owner_hold_ms>(
        {.name = "owner_hold_ms",
         .min = 0,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "How long the ids of another router's agents stay bound to their keys after that "
                 "router goes down."}),

    field<&LookupConfig::table>(
        {.name = "table",
         .help = "Keep every route in the route cache, in front of DPDK's rte_hash, at 128 bytes "
                 "per route. no: the cache is sized by cache_kb and holds only routes in use."}),
    field<&LookupConfig::cache_kb>(
        {.name = "cache_kb",
         .min = 0,
         .max = kCacheKbMax,
         .unit = "KiB",
         .help = "With table = no: size of the shared route cache per worker, rounded down to a "
                 "power of two. Each route uses 32 bytes. 0: no cache. auto: the unused part of "
                 "memory_mb is divided 60:25:15 among routes, unknown ids and conversations."}),
    field<&LookupConfig::local_ttl_ms>(
        {.name = "local_ttl_ms",
         .min = 0,
         .max = kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help =
             "With table = no: how long an unused route to a local agent stays cached. Doubled for "
             "agents that rarely move and halved for agents that move often. 0: not cached. Other "
             "values must be at least 1024."}),
    field<&LookupConfig::remote_ttl_ms>(
        {.name = "remote_ttl_ms",
         .min = 0,
         .max = kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Like local_ttl_ms, for routes to remote agents and capabilities. 0: not cached. "
                 "Other values must be at least 1024."}),
    field<&LookupConfig::negative_ttl_ms>(
        {.name = "negative_ttl_ms",
         .min = 0,
         .max = 2 * kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Negative cache TTL: how long messages to an agent unknown to all routers are "
                 "rejected before other routers are queried again. Values above 1,000 ms have the "
                 "same effect as 1,000 ms."}),

    field<&CapabilitiesConfig::names_max>(
        {.name = "names_max",
         .min = 1,
         .max = 16'000'000,
         .help = "Maximum number of distinct capability names in the cluster. Local agents always "
                 "have 25% of this number. The default scales up to 10% of agents_max."}),
    field<&CapabilitiesConfig::providers_max>(
        {.name = "providers_max",
         .min = 1,
         .max = 1'000'000'000,
         .reloadable = true,
         .help = "Maximum total number of capabilities and patterns offered by all agents. Local "
                 "agents always have 25% of this number. The default scales up to 5 times "
                 "agents_max."}),
    field<&CapabilitiesConfig::patterns_max>(
        {.name = "patterns_max",
         .min = 0,
         .max = 100'000,
         .help = "Maximum number of distinct capability patterns in the cluster. Local agents "
                 "always have 25% of this number. 0: patterns are disabled."}),
    field<&CapabilitiesConfig::name_cache>(
        {.name = "name_cache",
         .min = 64,
         .max = 16'000'000,
         .help = "Cache size for names that match a pattern. The same number of non-matching names "
                 "is also cached."}),
    field<&CapabilitiesConfig::negative_ttl_ms>(
        {.name = "negative_ttl_ms",
         .min = 1,
         .max = 3'600'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Lifetime of a cached name that matches no pattern."}),
    field<&CapabilitiesConfig::database_mb>(
        {.name = "database_mb",
         .min = 1,
         .max = 16'384,
         .unit = "MiB",
         .reloadable = true,
         .help = "Memory for the compiled patterns. Patterns that do not fit are refused."}),
    field<&CapabilitiesConfig::publish_ms>(
        {.name = "publish_ms",
         .min = 0,
         .max = 1'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Interval over which capability changes are batched before workers see them."}),
    field<&CapabilitiesConfig::local_first>(
        {.name = "local_first",
         .reloadable = true,
         .help = "Prefer local agents. Agents behind other routers are chosen only if no local "
                 "agent is available."}),
    field<&CapabilitiesConfig::fan_out_max>(
        {.name = "fan_out_max",
         .min = 1,
         .max = dataplane::ForwardingState::kFanOutMax,
         .reloadable = true,
         .help = "Maximum number of local subscribers that receive one pub/sub message. If there "
                 "are more, the limit is divided among their tenants and the publisher receives an "
                 "error."}),
    field<&CapabilitiesConfig::conversations>(
        {.name = "conversations",
         .min = 1'024,
         .max = 16'777'216,
         .help = "Entries in each worker's flow cache, 40 bytes each. An entry stores the agent "
                 "that serves a conversation. Nearly all conversations stay cached if there are "
                 "four entries for each concurrent one."}),
    field<&CapabilitiesConfig::selection_cache_mb>(
        {.name = "selection_cache_mb",
         .min = 0,
         .max = 1'024,
         .unit = "MiB",
         .help = "Heap memory that may be used to speed up load balancing for capabilities with up "
                 "to 256 providers. A capability that receives requests takes about 270 bytes per "
                 "provider. 0: no cache."}),
    field<&CapabilitiesConfig::metrics_names>(
        {.name = "metrics_names",
         .max = 256,
         .item_max = routing::kPatternTextMax,
         .reloadable = true,
         .example = "vision/ocr, tools/*",
         .help = "Capabilities that always have metrics, even without requests or providers. "
                 "Requests count under the name or pattern that their provider offers. If nobody "
                 "offers "
                 "an item itself, its providers are those of a matching name or pattern."}),
    field<&CapabilitiesConfig::metrics_names_max>(
        {.name = "metrics_names_max",
         .min = 0,
         .max = 2'000,
         .reloadable = true,
         .help = "Maximum number of other capabilities that get their own metrics once they "
                 "receive requests, 18 series each. The rest are summed under the name (other). "
                 "Half of this number is reserved in equal parts for the tenants."}),

    field<&PoliciesConfig::database_mb>(
        {.name = "database_mb",
         .min = 1,
         .max = 4'096,
         .unit = "MiB",
         .reloadable = true,
         .help =
             "Memory for the compiled expressions of all policies. Policies that do not fit are "
             "rejected. A second copy, for scanning long messages, uses about the same amount."}),
    field<&PoliciesConfig::messages_mb>(
        {.name = "messages_mb",
         .min = 1,
         .max = 4'096,
         .unit = "MiB",
         .reloadable = true,
         .help = "Memory per worker for scanning fragmented messages. Allocated only if a policy "
                 "is configured."}),

    field<&NeighboursConfig::neighbours_max>(
        {.name = "neighbours_max",
         .min = 16,
         .max = 65'000,
         .reloadable = true,
         .help = "Capacity of the neighbour table (ARP and ND). The default scales up to 1% of the "
                 "local agent limit."}),
    field<&NeighboursConfig::held_per_neighbour>(
        {.name = "held_per_neighbour",
         .min = 1,
         .max = 1'024,
         .reloadable = true,
         .help = "Maximum number of frames queued for address resolution per neighbour."}),
    field<&NeighboursConfig::held_max>(
        {.name = "held_max",
         .min = 1,
         .max = 65'536,
         .reloadable = true,
         .help = "Maximum total number of frames queued for address resolution."}),
    field<&NeighboursConfig::hold_ms>(
        {.name = "hold_ms",
         .min = 10,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Maximum time that a frame waits for address resolution before it is dropped."}),
    field<&NeighboursConfig::retry_ms>(
        {.name = "retry_ms",
         .min = 10,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Interval between ARP or ND requests for one neighbour."}),
    field<&NeighboursConfig::retries>(
        {.name = "retries",
         .min = 1,
         .max = 20,
         .reloadable = true,
         .help = "Number of unanswered requests before a neighbour is considered unreachable."}),
    field<&NeighboursConfig::reachable_ms>(
        {.name = "reachable_ms",
         .min = 1'000,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Time from a neighbour's last reply until it is probed again."}),
    field<&NeighboursConfig::stale_ms>(
        {.name = "stale_ms",
         .min = 1'000,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Idle time after which a neighbour is removed from the table."}),

    field<&AdminConfig::socket>(
        {.name = "socket",
         .min = 2,
         .max = kSocketBytesMax,
         .rule = TextRule::path,
         .example = "/run/posthaste/posthaste.sock",
         .help = "Path of the Unix socket for posthastectl. Not set: RUN_DIR/NAME.sock."}),
    field<&AdminConfig::monitor_socket>(
        {.name = "monitor_socket",
         .min = 2,
         .max = kSocketBytesMax,
         .rule = TextRule::path,
         .example = "/run/posthaste-monitor/posthaste.sock",
         .help = "Path of a second socket, for monitoring. It accepts only read-only commands that "
                 "reveal neither keys nor payloads. Any user with access to its directory can use "
                 "it."}),
    field<&AdminConfig::connections_max>(
        {.name = "connections_max",
         .min = 1,
         .max = 256,
         .help = "Maximum number of concurrent connections per socket."}),

    field<&HttpConfig::listen>(
        {.name = "listen",
         .min = 2,
         .max = 255,
         .rule = TextRule::listen,
         .help = "Addresses (on kernel interfaces) and TCP ports, as for --listen: :9747 is all "
                 "addresses of IPv4 and IPv6. Other hosts get only "
                 "/metrics, /livez and /readyz, unless allow_from lists them."}),
    written_by(
        [](Source source) {
            return joined(
                std::get<const HttpConfig*>(source)->allow_from, ", ", &routing::Prefix::to_text);
        },
        field<&HttpConfig::allow_from>(
            {.name = "allow_from",
             .max = 64,
             .rule = TextRule::network,
             .reloadable = true,
             .example = "10.9.0.0/24",
             .help = "Networks whose hosts may also read the status page and the output of the "
                     "show commands, including the agents, the log and the configuration. There "
                     "is no authentication or TLS. Not set: only this host."})),
};

static_assert(std::ranges::is_sorted(kGeneralKeys, std::less{}, &KeyRow::section));

std::vector<KeyRow> all_keys() {
    std::vector<KeyRow> all(std::begin(kGeneralKeys), std::end(kGeneralKeys));
    const std::span<const KeyRow> cluster = config_keys_of_cluster();
    all.insert(all.end(), cluster.begin(), cluster.end());
    const std::span<const KeyRow> named = config_keys_of_named_sections();
    all.insert(all.end(), named.begin(), named.end());
    const std::span<const KeyRow> limits = config_keys_of_rate_limits();
    all.insert(all.end(), limits.begin(), limits.end());
    std::ranges::stable_sort(all, std::less{}, &KeyRow::section);
    return all;
}

}  // namespace

std::span<const KeyRow> config_keys() {
    static const std::vector<KeyRow> all = all_keys();
    return all;
}

}  // namespace posthaste::controlplane
