// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/router.h"

#include <rte_cycles.h>
#include <rte_launch.h>
#include <rte_lcore.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "controlplane/cluster/keyring_file.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/forwarding_state_builder.h"
#include "controlplane/memory/process_memory.h"
#include "controlplane/ports/port_options.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/log.h"
#include "controlplane/routes/warm_list.h"
#include "controlplane/store/kept_sessions.h"
#include "controlplane/workers/port_views.h"
#include "controlplane/workers/worker_options.h"

namespace posthaste::controlplane {

namespace {

// The argument of a worker's lcore.
struct LcoreEntry {
    dataplane::Worker* worker;
    const std::atomic<bool>* stop;
};

int run_worker(void* argument) {
    const std::unique_ptr<LcoreEntry> entry(static_cast<LcoreEntry*>(argument));
    entry->worker->run(*entry->stop);
    return 0;
}

std::unique_ptr<routing::Resolver> create_resolver(const Router& router, unsigned worker) {
    routing::ResolverOptions options = resolver_options(router.config, router.plan);
    // Prefer memory of the lcore's NUMA node.
    options.socket = static_cast<int>(rte_lcore_to_socket_id(lcore_of_worker(worker)));
    auto resolver = routing::Resolver::create(*router.fib, options);
    if (resolver == nullptr) {
        options.socket = -1;
        resolver = routing::Resolver::create(*router.fib, options);
    }
    return resolver;
}

std::string warm_path(const Config& config) {
    return config.system.run_dir + "/" + config.system.name + ".warm";
}

constexpr std::uint32_t kLinesPerKilobyte = 1024 / sizeof(routing::RouteCache::Line);

}  // namespace

NeighbourPort neighbour_port(const PortConfig& config, const routing::Mac& mac, std::uint16_t mtu) {
    NeighbourPort port;
    port.mac = mac;
    port.vlan = config.vlan;
    port.mtu = mtu;
    port.addresses = config.addresses;
    port.gateway = config.gateway;
    port.gateway6 = config.gateway6;
    return port;
}

RegistrarOptions registrar_options(const Config& config) {
    RegistrarOptions options;
    options.registrations = share_limits(config, config.agents.registrations_per_second);
    for (const PortConfig& port : config.ports) {
        options.ports.push_back(port.name);
        options.error_rate.push_back(error_share(port, config.dataplane.workers));
        options.regexes.push_back(port.regex_patterns);
    }
    return options;
}

Router::Router(const Config& config_, const std::vector<unsigned>& cpus_)
    : config(config_),
      cpus(cpus_),
      clock(start_clock()),
      plan(plan_memory(config_)),
      qsbr(config_.dataplane.workers),
      rib(rib_limits(config_)),
      shared_addresses(config_.ports, config_.agents.lease_default_ms),
      counters(config_.ports.size()) {}

tl::expected<std::unique_ptr<Router>, std::string> Router::open(const Config& config,
                                                                const std::vector<unsigned>& cpus,
                                                                const Step& take_over) {
    std::unique_ptr<Router> router(new Router(config, cpus));
    for (const auto step : {&Router::open_pools, &Router::open_fib}) {
        if (auto done = ((*router).*step)(); !done.has_value()) {
            return tl::unexpected(done.error());
        }
    }
    if (auto done = take_over(); !done.has_value()) {
        return tl::unexpected(done.error());
    }
    for (const auto step : {&Router::open_store,
                            &Router::open_ports,
                            &Router::open_tables,
                            &Router::create_workers,
                            &Router::open_cluster}) {
        if (auto done = ((*router).*step)(); !done.has_value()) {
            return tl::unexpected(done.error());
        }
    }
    return router;
}

Router::~Router() {
    stop_workers();
    cluster_routes.reset();
    fib_maintenance.reset();
    workers.clear();  // before the pools: workers free the mbufs left in their rings
    forwarding.reset();
    ports.clear();
    patterns.reset();  // the builder runs no completions any more
    capabilities.reset();
    fib.reset();
}

tl::expected<void, std::string> Router::open_store() {
    if (config.store.path.empty()) {
        return {};
    }
    StoreOptions options;
    options.path = config.store.path;
    options.commit_ms = config.store.commit_ms;
    options.cluster = config.cluster.name;
    options.node = cluster_node(config);
    auto opened = Store::open(options);
    if (!opened.has_value()) {
        return tl::unexpected(opened.error());
    }
    store = std::move(*opened);
    saved = std::make_unique<SavedAgents>(rib, *store, saved_ports());
    return {};
}

std::vector<SavedPort> Router::saved_ports() const {
    std::vector<SavedPort> known;
    for (const PortConfig& port : config.ports) {
        known.push_back({.name = port.name,
                         .edge = port.role == dataplane::Role::edge,
                         .shared_name = port.shared_address
                                            ? port.name + "@" + port.shared_address->to_text()
                                            : std::string()});
    }
    return known;
}

tl::expected<void, std::string> Router::open_pools() {
    std::uint64_t before = eal_memory().taken;
    auto frame = dataplane::create_pool(frame_pool_options(plan));
    if (!frame.has_value()) {
        return tl::unexpected(frame.error());
    }
    frame_pool = std::move(*frame);
    taken.frame_pool = eal_memory().taken - before;
    dataplane::PoolOptions own;
    own.name = "control";
    own.mbufs = plan.control_mbufs;
    own.cache = 0;
    own.mtu = plan.mtu;
    before = eal_memory().taken;
    auto control = dataplane::create_pool(own);
    if (!control.has_value()) {
        return tl::unexpected(control.error());
    }
    control_pool = std::move(*control);
    taken.control_pool = eal_memory().taken - before;
    return {};
}

tl::expected<void, std::string> Router::open_fib() {
    const std::uint64_t before = eal_memory().taken;
    auto table = routing::Fib::create(fib_options(config, plan), qsbr);
    if (!table.has_value()) {
        return tl::unexpected(table.error());
    }
    fib = std::move(*table);
    live_fib = std::make_unique<LiveFib>(*this);
    fib_writer = std::make_unique<routing::FibWriter>(rib, *live_fib);
    taken.fib = eal_memory().taken - before;
    return {};
}

tl::expected<void, std::string> Router::open_tables() {
    std::vector<NeighbourPort> links;
    for (std::size_t i = 0; i < ports.size(); ++i) {
        links.push_back(
            neighbour_port(config.ports[i], ports[i].device->mac(), ports[i].device->mtu()));
    }
    neighbours = std::make_unique<Neighbours>(config.neighbours, std::move(links));
    route_waits.set_limits(hold_limits(config.neighbours));
    for (std::size_t i = 0; i < ports.size(); ++i) {
        neighbours->set_port_up(static_cast<std::uint16_t>(i), ports[i].up, now_ms());
        shared_addresses.set_port_up(static_cast<std::uint16_t>(i), ports[i].up, now_ms());
    }
    router_table =
        std::make_unique<RouterTable>(rib, *neighbours, fib->routers(), fib->routers_to_avoid());
    capabilities =
        std::make_unique<Capabilities>(rib, *fib, qsbr, *router_table, config.capabilities);
    patterns = std::make_unique<Patterns>(
        builder, rib.names(), capabilities->index(), config.capabilities);
    capabilities->match_by(*patterns);
    share_queues();
    registrar =
        std::make_unique<Registrar>(rib, *capabilities, *patterns, registrar_options(config));
    open_identity();
    if (saved != nullptr) {
        registrar->ask_store(
            [this](const routing::AgentId& agent) { return saved->awaited(agent) != 0; });
        registrar->limit_waiting(
            [this](std::uint16_t port) { return pending_acks.may_hold(port); });
    }
    const std::uint64_t bare = heap_memory().allocated;
    if (auto applied = router_table->apply(config, now_ms()); !applied.has_value()) {
        return applied;
    }
    static_agents_heap_ = heap_memory().allocated - bare;
    forwarding = std::make_unique<routing::Published<dataplane::ForwardingState>>(
        qsbr, build_forwarding_state(*this));
    ++forwarding_version;
    return {};
}

tl::expected<void, std::string> Router::create_workers() {
    if (const std::string idle = workers_without_queue(config); !idle.empty()) {
        log_warning(idle);
    }
    std::vector<DeviceQueues> devices;
    for (const PortSlot& slot : ports) {
        devices.push_back(device_queues(*slot.device, config.dataplane.workers));
    }
    for (unsigned id = 0; id < config.dataplane.workers; ++id) {
        dataplane::WorkerOptions options = worker_options(config);
        assign_queues(options, id, config, devices);
        options.clock = clock;
        options.pool = frame_pool.get();
        options.control = options.sockets.empty() ? nullptr : &wake_control;
        const std::uint64_t before = eal_memory().taken;
        auto resolver = create_resolver(*this, id);
        if (resolver == nullptr) {
            return tl::unexpected(
                "worker " + std::to_string(id) + ": no memory for a route cache of " +
                std::to_string(plan.cache_lines / kLinesPerKilobyte) + " KiB ([lookup] cache_kb)");
        }
        taken.route_caches += eal_memory().taken - before;
        workers.push_back(std::make_unique<dataplane::Worker>(
            options, *forwarding, *fib, capabilities->sets(), qsbr, std::move(resolver)));
    }
    start_fib_maintenance();
    taken.heap = heap_memory().allocated - static_agents_heap_;
    return {};
}

tl::expected<void, std::string> Router::open_cluster() {
    if (!config.cluster.address) {
        return {};
    }
    ClusterStart start;
    // Without a store the random part tells this run from earlier ones. If peers know a higher
    // generation, the router begins a new one above it.
    start.generation = {store != nullptr ? store->generation_counter() : 1,
                        routing::KeyHash::random_key().words[0]};
    start.fabric =
        *cluster_fabric_address(config);  // a configuration without this address is refused
    start.second_fabric = second_fabric_address(config);
    start.fabric_port = config.dataplane.udp_port;
    start.random_seed = routing::KeyHash::random_key().words[0];
    start.wall_ahead_ms = wall_ahead_ms();
    if (!config.cluster.keyring.empty()) {
        auto keys = read_keyring(config.cluster.keyring);
        if (!keys) {
            return tl::unexpected(keys.error());
        }
        start.keys = std::move(*keys);
    }
    auto opened = Cluster::open(config.cluster, cluster_node(config), start, now_ms());
    if (!opened) {
        return tl::unexpected(opened.error());
    }
    cluster = std::move(*opened);
    join_cluster();
    return {};
}

void Router::start_fib_maintenance() {
    std::vector<LcoreRings> rings;
    for (const auto& worker : workers) {
        rings.push_back({&worker->discovery_ring(),
                         &worker->not_here_ring(),
                         &worker->sample_ring(),
                         &worker->warm_up_ring()});
    }
    routing::DiscoveryOptions discovery;
    discovery.requests_per_second = config.cluster.discovery_rate;
    // Messages to capabilities have a share of their own.
    discovery.sharing = {.users = static_cast<unsigned>(config.ports.size()) + 1,
                         .reserve_percent = config.agents.reserve_percent};
    discovery.in_flight_max = std::max(discovery.in_flight_max, discovery.requests_per_second);
    fib_maintenance = std::make_unique<FibMaintenance>(*fib, std::move(rings), discovery);
    capabilities->discover_by(fib_maintenance->discovery());
    auto expected = read_warm_list(warm_path(config));
    if (expected.has_value()) {
        fib_maintenance->expect(std::move(*expected));
    } else {
        log_warning("cannot load the list of active agents: " + expected.error());
    }
}

// From now on local agents are claimed, and claims of other routers are used.
void Router::join_cluster() {
    agent_loads = std::make_unique<FibLoads>(*fib);
    cluster_routes =
        std::make_unique<ClusterRoutes>(ClusterRoutes::Parts{cluster->routes(),
                                                             rib,
                                                             *fib_writer,
                                                             *router_table,
                                                             *agent_loads,
                                                             fib_maintenance->discovery(),
                                                             *capabilities,
                                                             config},
                                        ClusterRoutes::Options{});
    registrar->ask(*cluster_routes);
    ownership->join(*cluster_routes);
}

void Router::keep_warm_list() const {
    const auto agents = fib_maintenance->most_used_agents(now_ms());
    if (agents.empty()) {
        return;
    }
    if (const auto kept = write_warm_list(warm_path(config), agents); !kept.has_value()) {
        log_warning("cannot save the list of active agents: " + kept.error());
    }
}

std::string Router::sessions_path() const {
    return config.system.run_dir + "/" + config.system.name + ".agents";
}

void Router::keep_sessions() const {
    if (store != nullptr) {
        return;  // it has them
    }
    const auto kept = controlplane::keep_sessions(sessions_path(), rib, saved_ports());
    if (!kept.has_value()) {
        log_warning("agents must register again after a restart: " + kept.error());
    }
}

void Router::close_outside() {
    cluster_routes.reset();
    cluster.reset();
    saved.reset();
    store.reset();
}

void Router::start_workers() {
    running_ = true;
    for (const auto& worker : workers) {
        auto entry = std::make_unique<LcoreEntry>(LcoreEntry{worker.get(), &stop_});
        rte_eal_remote_launch(run_worker, entry.release(), lcore_of_worker(worker->id()));
    }
}

void Router::stop_workers() {
    if (!running_) {
        return;
    }
    stop_.store(true, std::memory_order_relaxed);
    for (const auto& worker : workers) {
        worker->wake();
    }
    rte_eal_mp_wait_lcore();
    running_ = false;
}

std::uint64_t Router::now_ms() const noexcept {
    return clock.ms(rte_rdtsc());
}

std::uint64_t Router::wall_ms() const noexcept {
    const auto since = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(since).count());
}

std::uint64_t Router::wall_ahead_ms() const noexcept {
    for (;;) {
        const std::uint64_t before_ms = now_ms();
        const std::uint64_t ahead_ms = wall_ms() - before_ms;
        if (now_ms() == before_ms) {
            return ahead_ms;
        }
    }
}

}  // namespace posthaste::controlplane
