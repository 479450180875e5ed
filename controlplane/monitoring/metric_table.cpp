// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/metric_table.h"

namespace posthaste::controlplane {

namespace {

constexpr MetricType kCounter = MetricType::counter;
constexpr MetricType kGauge = MetricType::gauge;

constexpr MetricSource kOfRouter{"/router"};
constexpr MetricSource kOfRequests{"/requests"};
constexpr MetricSource kOfDiscovery{"/discovery"};
constexpr MetricSource kOfCluster{"/cluster"};
constexpr MetricSource kOfStore{"/store"};
constexpr MetricSource kOfProcess{"/memory/process"};
constexpr MetricSource kOfCapabilities{"/capabilities"};
constexpr MetricSource kOfIdentity{"/identity"};
constexpr MetricSource kByTenant{"/tenants", "tenant", "tenant"};
constexpr MetricSource kByPort{"/ports", "port", "name"};
constexpr MetricSource kByWorker{"/workers", "worker", "worker"};
constexpr MetricSource kByAnswer{"/lookup_times", "answer", "answer"};
constexpr MetricSource kByPeer{"/routers", "peer", "router"};
constexpr MetricSource kByTable{"/tables", "table", "table"};
constexpr MetricSource kByPool{"/memory/pools", "pool", "pool"};
constexpr MetricSource kByRing{"/memory/rings", "ring", "ring"};
constexpr MetricSource kByPolicy{"/policies", "policy", "policy"};

// clang-format off
constexpr Metric kMetrics[] = {
    {"version", kGauge, kOfRouter, "version",
     "Always 1. The label has the router's version and commit.", "version"},
    {"uptime_seconds", kGauge, kOfRouter, "uptime_seconds", "Time since the start."},
    {"ready", kGauge, kOfRouter, "ready",
     "1 if all workers run, a port is up, and the router does not shut down."},
    {"reload_failed", kGauge, kOfRouter, "reload_failed", "1 if the last reload was refused."},
    {"memory_low", kGauge, kOfRouter, "memory_low",
     "1 while new agents are refused for lack of memory."},
    {"resident_bytes", kGauge, kOfProcess, "resident_bytes", "Resident memory of the process."},
    {"heap_bytes", kGauge, kOfProcess, "heap_allocated_bytes", "Memory allocated from the heap."},
    {"messages", kCounter, kOfRouter, "messages", "Messages forwarded."},

    {"port_up", kGauge, kByPort, "up", "1 if the port has a link and workers use it."},
    {"port_agents", kGauge, kByPort, "agents", "Agents attached to the port."},
    {"port_received_frames", kCounter, kByPort, "received", "Frames received."},
    {"port_received_bytes", kCounter, kByPort, "received_bytes", "Bytes received."},
    {"port_transmitted_frames", kCounter, kByPort, "transmitted", "Frames transmitted."},
    {"port_transmitted_bytes", kCounter, kByPort, "transmitted_bytes", "Bytes transmitted."},
    {"port_punted_frames", kCounter, kByPort, "punted", "Frames passed to the control thread."},
    {"port_dropped_frames", kCounter, kByPort, "drops",
     "Frames received on the port and dropped.", "reason"},
    {"port_fast_path_frames", kCounter, kByPort, "fast_path",
     "Messages and heartbeats received on the port that the fast path handled."},
    {"port_slow_path_frames", kCounter, kByPort, "slow_path",
     "Frames received on the port that the fast path left to the stages.", "reason"},
    {"port_fast_path_share", kGauge, kByPort, "fast_path_share",
     "The fast path's share of the port's messages and heartbeats since the start; 1 before the "
     "first."},
    {"port_missed_frames", kCounter, kByPort, "missed",
     "Frames that the device lost because its receive queue was full."},
    {"port_discarded_frames", kCounter, kByPort, "tx_discarded",
     "Frames for the port that were discarded before transmission."},
    {"port_receive_errors", kCounter, kByPort, "rx_errors", "Receive errors of the device."},
    {"port_transmit_errors", kCounter, kByPort, "tx_errors", "Transmit errors of the device."},
    {"port_buffer_failures", kCounter, kByPort, "no_mbuf",
     "Times that the device got no buffer to receive into."},
    {"port_backlog_frames", kGauge, kByPort, "tx_backlog", "Frames that wait for transmission."},
    {"port_reconnects", kCounter, kByPort, "reconnects", "Restarts of the port."},

    {"worker_stalled", kGauge, kByWorker, "stalled", "1 if the worker hangs."},
    {"worker_busy_seconds", kCounter, kByWorker, "busy_seconds",
     "Time in which the worker moved frames. Its rate is the worker's load."},
    {"lookups", kCounter, kByWorker, "lookups",
     "Ids looked up: found in the route cache, found in the table, or unknown.", "result"},
    {"lookup_duration_seconds", MetricType::histogram, kByAnswer, "seconds",
     "Time of a single lookup, by its answer: cache, local, remote, unknown or capability. Each "
     "worker times at most one lookup a millisecond."},
    {"anycast_messages", kCounter, kOfCapabilities, "chosen",
     "Messages to one provider of a capability.", "strategy"},
    {"multicast_messages", kCounter, kOfCapabilities, "to_all",
     "Messages to all providers of a capability."},
    {"provider_failovers", kCounter, kOfCapabilities, "failovers",
     "Messages whose chosen provider was gone, so that another one got them."},
    {"policy_matches", kCounter, kByPolicy, "matched", "Frames that matched a content policy."},

    {"registrations", kCounter, kOfRequests, "accepted", "Registrations accepted.", "outcome"},
    {"deregistrations", kCounter, kOfRequests, "deregistered", "Deregistrations accepted."},
    {"refused_requests", kCounter, kOfRequests, "refused",
     "Registrations, deregistrations and queries refused.", "error"},
    {"id_conflicts", kCounter, kOfIdentity, "conflicts",
     "Registrations refused because another agent holds the id."},
    {"id_contests", kGauge, kOfIdentity, "contests",
     "Agents that want an id whose holder is being asked."},
    {"cookies", kCounter, kOfIdentity, "cookies", "Cookies given out."},
    {"signatures", kCounter, kOfIdentity, "signatures", "Signatures verified, right or wrong."},
    {"tenant_agents", kGauge, kByTenant, "agents", "Agents of a tenant at this router."},

    {"table_entries", kGauge, kByTable, "used", "Entries of a table."},
    {"table_capacity", kGauge, kByTable, "capacity", "Entries at which a table refuses new ones."},
    {"pool_buffers_in_use", kGauge, kByPool, "in_use", "Frame buffers in use."},
    {"pool_buffers", kGauge, kByPool, "size", "Frame buffers of a pool."},
    {"ring_entries", kGauge, kByRing, "used",
     "Entries of the rings between the workers and the control thread."},
    {"ring_capacity", kGauge, kByRing, "capacity", "Capacity of those rings."},

    {"peer_path_down", kGauge, kByPeer, "path_down",
     "1 if another router does not answer on one of its fabric paths."},
    {"cluster_members", kGauge, kOfCluster, "members", "Members of the cluster.", "status"},
    {"cluster_sessions", kGauge, kOfCluster, "sessions",
     "Routers with which this one exchanges routes."},
    {"discovery_requests", kCounter, kOfDiscovery, "requested",
     "Questions to other routers about unknown agents."},

    {"store_failing", kGauge, kOfStore, "failing", "1 while the store cannot be written."},
    {"store_waiting_answers", kGauge, kOfStore, "answers_held",
     "Acknowledgements that wait for the store."},
};
// clang-format on

}  // namespace

std::span<const Metric> metrics() noexcept {
    return kMetrics;
}

}  // namespace posthaste::controlplane
