// SPDX-License-Identifier: BSD-3-Clause
// Router: owns all parts of the running router. Control thread only.
//
// The parts are created in the order of the members and destroyed in reverse. Lcores use only
// their own Worker, the published ForwardingState and the Fib. ControlLoop acts on the Router in
// every cycle. Operations gives operators access to it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "controlplane/agents/capabilities.h"
#include "controlplane/agents/patterns.h"
#include "controlplane/agents/registrar.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/cluster/cluster_routes.h"
#include "controlplane/command/event_log.h"
#include "controlplane/config/config.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/core/control_counters.h"
#include "controlplane/memory/memory_guard.h"
#include "controlplane/memory/table_alarm.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/policy/policies.h"
#include "controlplane/ports/checksum_alarm.h"
#include "controlplane/process/builder.h"
#include "controlplane/routes/fib_maintenance.h"
#include "controlplane/routes/live_fib.h"
#include "controlplane/routes/path_tests.h"
#include "controlplane/routes/route_waits.h"
#include "controlplane/routes/router_table.h"
#include "controlplane/shared_address/shared_addresses.h"
#include "controlplane/store/pending_acks.h"
#include "controlplane/store/saved_agents.h"
#include "controlplane/store/store.h"
#include "controlplane/trace/tracing.h"
#include "dataplane/burst/coarse_clock.h"
#include "dataplane/ports/pool.h"
#include "dataplane/ports/port.h"
#include "dataplane/ports/reconnect.h"
#include "dataplane/wake_event.h"
#include "dataplane/worker.h"
#include "routing/base/published.h"
#include "routing/base/qsbr_domain.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/key_hash.h"
#include "routing/rib/fib_writer.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

// Bytes allocated from DPDK by purpose, as DPDK reports them, and the heap of the control plane
// without agents.
struct MemoryTaken {
    std::uint64_t frame_pool = 0;
    std::uint64_t control_pool = 0;
    std::uint64_t fib = 0;
    std::uint64_t route_caches = 0;
    std::uint64_t heap = 0;
};

struct PortSlot {
    std::shared_ptr<dataplane::Port> device;  // shared with the thread that resets the device
    dataplane::Reconnect reconnect{false, false};
    bool up = false;                           // as in the ForwardingState, or in the next one
    std::uint16_t mtu = 0;                     // the same
    std::optional<std::uint64_t> pause_token;  // after this grace period no lcore uses the port
    ChecksumAlarm checksums;
};

class Router {
  public:
    using Step = std::function<tl::expected<void, std::string>()>;

    // Opens ports, creates tables and workers, and applies the static sections. The workers do
    // not run yet. EAL must be running. The error is one sentence that names the missing part.
    // `take_over` is called before anything is opened that another process may have: the store,
    // the ports and the sockets of the cluster.
    [[nodiscard]] static tl::expected<std::unique_ptr<Router>, std::string> open(
        const Config& config, const std::vector<unsigned>& cpus, const Step& take_over = [] {
            return tl::expected<void, std::string>{};
        });
    ~Router();
    Router(const Router&) = delete;
    Router& operator=(const Router&) = delete;

    // start_workers() launches the workers on their lcores. stop_workers() waits until they have
    // drained.
    void start_workers();
    void stop_workers();
    // Call it after the workers have stopped. All mbufs are then back in their pools.
    void close_ports();
    // Saves the most used agents for the caches of the next run. An error is only logged.
    void keep_warm_list() const;
    // Without a [store]: saves the registered agents for the next run. An error is only logged.
    void keep_sessions() const;
    // Closes the store and the sockets of the cluster. Another process may then open them. Call it
    // after the workers have stopped.
    void close_outside();
    // The file of keep_sessions().
    [[nodiscard]] std::string sessions_path() const;
    // By port, for files with agents.
    [[nodiscard]] std::vector<SavedPort> saved_ports() const;

    [[nodiscard]] std::uint64_t now_ms() const noexcept;
    // Wall clock in milliseconds since 1970, for messages to people.
    [[nodiscard]] std::uint64_t wall_ms() const noexcept;
    // wall_ms() minus now_ms(), both read at the same instant.
    [[nodiscard]] std::uint64_t wall_ahead_ms() const noexcept;

    // Tells the queues that ports share how they do, from the configuration.
    void share_queues();

    // Frames received on all ports, and frames that are still in the router.
    [[nodiscard]] std::uint64_t received() const noexcept;
    [[nodiscard]] std::uint64_t in_flight() const noexcept;
    // Messages forwarded since the start.
    [[nodiscard]] std::uint64_t messages() const noexcept;

    // Reads the heartbeats that workers have recorded.
    [[nodiscard]] routing::Rib::LastHeard last_heard() const;

    Config config;
    std::vector<unsigned> cpus;  // first the control thread's, then the workers'
    dataplane::CoarseClock clock;
    MemoryPlan plan;
    routing::QsbrDomain qsbr;
    dataplane::Mempool frame_pool;
    dataplane::Mempool control_pool;
    std::vector<PortSlot> ports;
    std::unique_ptr<routing::Fib> fib;
    routing::Rib rib;
    std::unique_ptr<LiveFib> live_fib;
    std::unique_ptr<routing::FibWriter> fib_writer;
    std::unique_ptr<Neighbours> neighbours;
    SharedAddresses shared_addresses;
    RouteWaits route_waits{HoldLimits{}};
    std::unique_ptr<RouterTable> router_table;
    PathTests path_tests{routing::KeyHash::random_key().words[0]};
    std::unique_ptr<Ownership> ownership;
    std::unique_ptr<Authenticator> authenticator;
    std::unique_ptr<Registrar> registrar;
    std::unique_ptr<Capabilities> capabilities;
    std::unique_ptr<Patterns> patterns;
    std::unique_ptr<routing::Published<dataplane::ForwardingState>> forwarding;
    dataplane::WakeEvent wake_control;  // signalled by workers that make system calls anyway
    std::vector<std::unique_ptr<dataplane::Worker>> workers;
    std::unique_ptr<FibMaintenance> fib_maintenance;
    // These three are null without an address in [cluster].
    std::unique_ptr<Cluster> cluster;
    std::unique_ptr<FibLoads> agent_loads;
    std::unique_ptr<ClusterRoutes> cluster_routes;
    std::unique_ptr<Store> store;  // null like `saved` if no [store] is configured
    std::unique_ptr<SavedAgents> saved;
    PendingAcks pending_acks;  // acknowledgements that wait for `saved`
    ControlCounters counters;
    EventLog events;
    Tracing tracing{make_trace_host()};
    MemoryTaken taken;
    TableAlarm table_alarm;
    MemoryGuard memory_guard;
    bool memory_alarm = false;        // the log has reported that memory runs out
    std::uint32_t store_trouble = 0;  // as Store::trouble(), when it was last logged
    Policies policies;
    Builder builder;                         // after the members that its completions use
    std::unique_ptr<Builder> device_resets;  // null until the first reset of a device
    std::uint64_t forwarding_version = 0;
    bool forwarding_stale = true;  // the ForwardingState must be rebuilt and published
    bool draining = false;
    bool hands_over = false;  // a new process waits for the ports

  private:
    Router(const Config& config, const std::vector<unsigned>& cpus);
    [[nodiscard]] tl::expected<void, std::string> open_store();
    [[nodiscard]] tl::expected<void, std::string> open_pools();
    [[nodiscard]] tl::expected<void, std::string> open_ports();
    [[nodiscard]] tl::expected<void, std::string> open_fib();
    [[nodiscard]] tl::expected<void, std::string> open_tables();
    [[nodiscard]] tl::expected<void, std::string> create_workers();
    [[nodiscard]] tl::expected<void, std::string> open_cluster();
    [[nodiscard]] std::unique_ptr<TraceHost> make_trace_host();
    void open_identity();
    void join_cluster();
    void start_fib_maintenance();

    std::atomic<bool> stop_{false};
    bool running_ = false;
    std::uint64_t static_agents_heap_ = 0;  // heap used by static agents
};

// How the edge ports share this many places or events per second.
[[nodiscard]] routing::ShareLimits share_limits(const Config& config, std::uint64_t places);
// The limits of the Rib, from [agents] and [capabilities].
[[nodiscard]] routing::RibLimits rib_limits(const Config& config);
// Options of the registrar, with the control thread's share of each port's error rate.
[[nodiscard]] RegistrarOptions registrar_options(const Config& config);
// Settings of a port for Neighbours.
[[nodiscard]] NeighbourPort neighbour_port(const PortConfig& config,
                                           const routing::Mac& mac,
                                           std::uint16_t mtu);

}  // namespace posthaste::controlplane
