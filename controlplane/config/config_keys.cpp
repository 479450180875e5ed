// SPDX-License-Identifier: BSD-3-Clause
// The rows of the sections that occur at most once, and config_keys(), which joins all rows.
#include <algorithm>
#include <vector>

#include "controlplane/config/config_field.h"
#include "controlplane/config/config_table.h"
#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/lookup/cache_admission.h"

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
         .help = "Longest time that the router goes on forwarding after SIGTERM, while agents and "
                 "other routers move their messages elsewhere. It ends earlier if its agents know "
                 "of it and no message comes."}),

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
                 "Not set: chosen from the cores that the process may use, near the cards."}),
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

    field<&DataplaneConfig::workers>(
        {.name = "workers",
         .min = 1,
         .max = RTE_MAX_LCORE - 1,  // one lcore is for the control thread
         .help = "Worker threads, which forward frames. Each polls its ports on its own core."}),
    field<&DataplaneConfig::udp_port>(
        {.name = "udp_port", .min = 1, .max = 65'535, .help = "UDP port of Posthaste frames."}),
    field<&DataplaneConfig::mbufs>(
        {.name = "mbufs",
         .min = 0,
         .max = 16'777'216,
         .help = "Mbufs in the frame pool of each NUMA node. 0: computed."}),
    field<&DataplaneConfig::rx_descriptors>({.name = "rx_descriptors",
                                             .min = 32,
                                             .max = 32'768,
                                             .help = "Descriptors of each receive queue."}),
    field<&DataplaneConfig::tx_descriptors>({.name = "tx_descriptors",
                                             .min = 32,
                                             .max = 32'768,
                                             .help = "Descriptors of each transmit queue."}),
    field<&DataplaneConfig::burst>(
        {.name = "burst",
         .min = 1,
         .max = dataplane::kBurstMax,
         .help = "Frames that a worker takes from a receive queue at once. With less, frames leave "
                 "sooner under load, but each one costs more time. PCI cards need a multiple of "
                 "8."}),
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
    field<&DataplaneConfig::idle_sleep_us>(
        {.name = "idle_sleep_us",
         .min = 0,
         .max = 10'000,
         .unit = "us",
         .help = "Pause of an idle worker between two polls. A worker whose ports are all "
                 "af_packet or sockets sleeps until a frame arrives. 0: polls without pause.",
         .socket_default = "50"}),
    field<&DataplaneConfig::shed>(
        {.name = "shed",
         .help = "While a receive ring is more than half full, drop messages of low priority "
                 "first."}),

    field<&AgentsConfig::agents_max>(
        {.name = "agents_max",
         .min = 1,
         .max = 16'000'000,
         .help = "Capacity of the route table: local agents plus agents behind other routers. "
                 "Static agents and routes count too. Other tables follow it, unless their keys "
                 "are set.",
         .socket_default = "10000"}),
    field<&AgentsConfig::local_agents_max>(
        {.name = "local_agents_max",
         .min = 0,
         .max = 16'000'000,
         .help = "Agents at this router. They take more memory than those of other routers. 0: as "
                 "many as agents_max."}),
    field<&AgentsConfig::agents_per_port_max>(
        {.name = "agents_per_port_max",
         .min = 0,
         .max = 16'000'000,
         .reloadable = true,
         .help = "Agents that may register on one port. 0: same as agents_max."}),
    field<&AgentsConfig::reserve_percent>(
        {.name = "reserve_percent",
         .min = 0,
         .max = 100,
         .unit = "%",
         .reloadable = true,
         .help = "Part of each shared table and rate that is divided evenly among the edge ports, "
                 "and once more among the tenants. Each may use more, but not what is left for the "
                 "others. The agents of other routers count as one port."}),
    field<&AgentsConfig::capabilities_max>({.name = "capabilities_max",
                                            .min = 0,
                                            .max = 64,
                                            .reloadable = true,
                                            .help = "Capabilities that one agent may offer."}),
    field<&AgentsConfig::lease_default_ms>(
        {.name = "lease_default_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Lease of an agent that requests none. Heartbeats renew the lease. The agent is "
                 "removed when it expires."}),
    field<&AgentsConfig::lease_min_ms>(
        {.name = "lease_min_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Shortest lease. Shorter requests are raised to it."}),
    field<&AgentsConfig::lease_max_ms>(
        {.name = "lease_max_ms",
         .min = 100,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Longest lease. Longer requests are reduced to it."}),
    field<&AgentsConfig::registrations_per_second>(
        {.name = "registrations_per_second",
         .min = 1,
         .max = 10'000'000,
         .reloadable = true,
         .help = "Registrations accepted per second. Further ones are answered with an error."}),
    field<&AgentsConfig::heartbeats_per_second>(
        {.name = "heartbeats_per_second",
         .min = 1,
         .max = 100'000'000,
         .reloadable = true,
         .help = "With more agents than this, idle ones are told to send fewer heartbeats.",
         .socket_default = "1000"}),
    field<&AgentsConfig::owner_hold_ms>(
        {.name = "owner_hold_ms",
         .min = 0,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Time after the end of another router in which the ids of its agents stay bound "
                 "to their keys."}),

    field<&LookupConfig::table>({.name = "table",
                                 .help = "Keep every route in the route cache, in front of DPDK's "
                                         "rte_hash. That takes 128 bytes a route. no: the cache "
                                         "has the size of cache_kb, and holds the routes in use."}),
    field<&LookupConfig::cache_kb>(
        {.name = "cache_kb",
         .min = 0,
         .max = kCacheKbMax,
         .unit = "KiB",
         .help =
             "With table = no: what each worker adds to the shared route cache, rounded down to a "
             "power of two. A route takes 32 bytes. 0: no cache. auto: the memory that memory_mb "
             "leaves is divided 60:25:15 among routes, unknown ids and conversations."}),
    field<&LookupConfig::local_ttl_ms>(
        {.name = "local_ttl_ms",
         .min = 0,
         .max = kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help = "With table = no: time for which an unused route to a local agent stays cached. "
                 "It is doubled for agents that seldom move and halved for agents that often move. "
                 "0: not cached."}),
    field<&LookupConfig::remote_ttl_ms>(
        {.name = "remote_ttl_ms",
         .min = 0,
         .max = kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help =
             "The same for an agent behind another router, and for a capability. 0: not cached."}),
    field<&LookupConfig::negative_ttl_ms>(
        {.name = "negative_ttl_ms",
         .min = 0,
         .max = 2 * kTtlMaxMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Time for which messages to an agent that no router has are refused at once. Then "
                 "other routers are asked again. The router waits 1000 ms at most, so only a value "
                 "below that changes anything."}),

    field<&CapabilitiesConfig::names_max>(
        {.name = "names_max",
         .min = 1,
         .max = 16'000'000,
         .help = "Distinct capability names that agents may offer. The last quarter is reserved "
                 "for local agents. The default grows to a tenth of agents_max."}),
    field<&CapabilitiesConfig::providers_max>(
        {.name = "providers_max",
         .min = 1,
         .max = 1'000'000'000,
         .reloadable = true,
         .help = "Sum of the capabilities and patterns that all agents offer. The last quarter is "
                 "reserved for local agents. The default grows to 5 times agents_max."}),
    field<&CapabilitiesConfig::patterns_max>(
        {.name = "patterns_max",
         .min = 0,
         .max = 100'000,
         .help = "Distinct capability patterns that agents may offer. The last quarter is reserved "
                 "for local agents. 0: no patterns."}),
    field<&CapabilitiesConfig::name_cache>(
        {.name = "name_cache",
         .min = 64,
         .max = 16'000'000,
         .help = "Cached names that match a pattern. The same number of names that match none is "
                 "cached too."}),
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
    field<&CapabilitiesConfig::publish_ms>({.name = "publish_ms",
                                            .min = 0,
                                            .max = 1'000,
                                            .unit = "ms",
                                            .reloadable = true,
                                            .help = "Time during which changes of a capability are "
                                                    "collected. Workers then see them together."}),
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
         .help = "Local agents that get one message to all. If more listen, their tenants share "
                 "this number, and the sender gets an error."}),
    field<&CapabilitiesConfig::conversations>(
        {.name = "conversations",
         .min = 1'024,
         .max = 16'777'216,
         .help = "Entries in each worker's flow cache, 40 bytes each. An entry stores the agent "
                 "that serves a conversation. Nearly all conversations stay cached if there are "
                 "four entries for each concurrent one."}),

    field<&PoliciesConfig::database_mb>(
        {.name = "database_mb",
         .min = 1,
         .max = 4'096,
         .unit = "MiB",
         .reloadable = true,
         .help = "Memory for the compiled expressions of all policies. Policies that do not fit "
                 "are refused. Their copies for long messages take about as much again."}),
    field<&PoliciesConfig::messages_mb>(
        {.name = "messages_mb",
         .min = 1,
         .max = 4'096,
         .unit = "MiB",
         .reloadable = true,
         .help = "Memory of each worker for the search of messages in fragments. It is taken only "
                 "if there is a policy."}),

    field<&NeighboursConfig::neighbours_max>(
        {.name = "neighbours_max",
         .min = 16,
         .max = 65'000,
         .reloadable = true,
         .help = "Entries in the neighbour table (ARP and ND). The default grows to a hundredth of "
                 "the agents at this router."}),
    field<&NeighboursConfig::held_per_neighbour>(
        {.name = "held_per_neighbour",
         .min = 1,
         .max = 1'024,
         .reloadable = true,
         .help = "Frames that may wait for the MAC address of one neighbour."}),
    field<&NeighboursConfig::held_max>(
        {.name = "held_max",
         .min = 1,
         .max = 65'536,
         .reloadable = true,
         .help = "Frames that may wait for MAC addresses in total."}),
    field<&NeighboursConfig::hold_ms>(
        {.name = "hold_ms",
         .min = 10,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Longest time that a frame waits for a MAC address. It is then dropped."}),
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
         .help = "Unanswered requests after which a neighbour counts as unreachable."}),
    field<&NeighboursConfig::reachable_ms>(
        {.name = "reachable_ms",
         .min = 1'000,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Time after a neighbour's last answer until it is probed again."}),
    field<&NeighboursConfig::stale_ms>(
        {.name = "stale_ms",
         .min = 1'000,
         .max = kDayMs,
         .unit = "ms",
         .reloadable = true,
         .help = "Time without use after which a neighbour is removed from the table."}),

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
         .help = "Path of a second socket, for monitoring. It takes only commands that change "
                 "nothing and show neither keys nor payloads. Every user who can enter its folder "
                 "may use it."}),
    field<&AdminConfig::connections_max>({.name = "connections_max",
                                          .min = 1,
                                          .max = 256,
                                          .help = "Concurrent connections to each socket."}),

    field<&HttpConfig::listen>(
        {.name = "listen",
         .min = 2,
         .max = 64,
         .rule = TextRule::listen,
         .help = "Kernel address and TCP port of the server. It has neither passwords nor TLS, so "
                 "everybody who reaches it can read what the show commands answer."}),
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
