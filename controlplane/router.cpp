// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/router.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "controlplane/access/access_module.h"
#include "controlplane/admin/admin_module.h"
#include "controlplane/agents/agent_commands.h"
#include "controlplane/agents/agents_module.h"
#include "controlplane/agents/capability_commands.h"
#include "controlplane/agents/silence_module.h"
#include "controlplane/agents/stats_module.h"
#include "controlplane/agents/stray_module.h"
#include "controlplane/backup/backup_module.h"
#include "controlplane/bonds/bonds_module.h"
#include "controlplane/cluster/cluster_module.h"
#include "controlplane/completeness/completeness_module.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module_name.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/tables.h"
#include "controlplane/core/workers.h"
#include "controlplane/handover/handover_module.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/monitoring/advice_module.h"
#include "controlplane/monitoring/cycles_module.h"
#include "controlplane/monitoring/gate_advice_module.h"
#include "controlplane/monitoring/limits_module.h"
#include "controlplane/monitoring/memory_module.h"
#include "controlplane/monitoring/monitoring_module.h"
#include "controlplane/neighbours/gateways_module.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/peers/peers_module.h"
#include "controlplane/policy/policy_module.h"
#include "controlplane/ports/port_commands.h"
#include "controlplane/ports/ports.h"
#include "controlplane/rate_limits/rate_limit_module.h"
#include "controlplane/reload/reload_module.h"
#include "controlplane/router_catalog.h"
#include "controlplane/routes/host_mtu_module.h"
#include "controlplane/routes/lookup_module.h"
#include "controlplane/routes/paths_module.h"
#include "controlplane/routes/route_commands.h"
#include "controlplane/routes/routes_module.h"
#include "controlplane/rules/rules_module.h"
#include "controlplane/service/service_module.h"
#include "controlplane/shared_address/shared_address_module.h"
#include "controlplane/site_address/kernel_module.h"
#include "controlplane/site_address/site_address_module.h"
#include "controlplane/store/store_module.h"
#include "controlplane/trace/trace_module.h"

namespace posthaste::controlplane {

namespace {

template <typename... Kinds>
struct ModuleKinds {
    template <typename Kind>
    static constexpr bool kHas = (std::is_same_v<Kind, Kinds> || ...);

    static std::vector<const ModuleInterface*> interfaces() { return {&Kinds::kInterface...}; }
};

// In the order in which open() adds them. Each uses only those before it.
using AllModules = ModuleKinds<Tables,
                               Publisher,
                               Workers,
                               FrameIo,
                               KernelModule,
                               StoreModule,
                               HandoverModule,
                               Ports,
                               PortCommands,
                               BondsModule,
                               NeighboursModule,
                               GatewaysModule,
                               SharedAddressModule,
                               PolicyModule,
                               RateLimitModule,
                               LookupModule,
                               AccessModule,
                               RoutesModule,
                               PathsModule,
                               HostMtuModule,
                               CompletenessModule,
                               RouteCommands,
                               IdentityModule,
                               AgentsModule,
                               StrayModule,
                               SilenceModule,
                               StatsModule,
                               AgentCommands,
                               CapabilityCommands,
                               RulesModule,
                               ClusterModule,
                               ServiceModule,
                               SiteAddressModule,
                               TraceModule,
                               BackupModule,
                               ReloadModule,
                               AdminModule,
                               MonitoringModule,
                               CyclesModule,
                               GateAdviceModule,
                               AdviceModule,
                               MemoryModule,
                               LimitsModule,
                               PeersModule>;

}  // namespace

const Catalog& catalog() {
    static const Catalog all(AllModules::interfaces());
    return all;
}

template <typename Kind>
Kind& Router::add(const typename Kind::Parts& parts) {
    static_assert(AllModules::kHas<Kind>, "enter the module in AllModules");
    return modules_.add(std::make_unique<Kind>(parts), module_name<Kind>());
}

template <typename Kind, typename... Arguments>
Router::Result Router::open_module(const Arguments&... arguments) {
    static_assert(AllModules::kHas<Kind>, "enter the module in AllModules");
    auto opened = Kind::open(arguments...);
    if (!opened.has_value()) {
        return std::unexpected(opened.error());
    }
    modules_.add(std::move(*opened), module_name<Kind>());
    return {};
}

template <typename Kind>
Kind& Router::get() const {
    return *modules_.find<Kind>();
}

Router::Router(const RouterStart& start)
    : config_(start.config),
      cpus_(start.cpus),
      helper_cpus_(start.helper_cpus),
      plan_(plan_memory(config_)),
      memory_guard_(has_only_sockets(config_) ? MemoryGuard::kLongPeriod : MemoryGuard::kPeriod),
      spare_threads_(helper_cpus_.spare) {
    plan_.nodes = start.nodes;
}

Router::~Router() {
    if (auto* const workers = modules_.find<Workers>()) {
        workers->destroy();
    }
}

// Pools and Fib take long to allocate and to fill, so they come before the running process is asked
// to end.
std::expected<std::unique_ptr<Router>, std::string> Router::open(const RouterStart& start) {
    std::unique_ptr<Router> router(new Router(start));
    const Result opened =
        router->open_core()
            .and_then([&router, &start] {
                return router->open_module<KernelModule>(router->config_, start.replaces);
            })
            .and_then([&router, &start] {
                router->add_network();
                router->add_routes();
                router->add_agents();
                router->get<HandoverModule>().pass_on(
                    router->get<IdentityModule>().authenticator().exchange_secret());
                return start.take_over(*router);
            })
            .and_then([&router] { return router->open_devices(); })
            .and_then([&router] { return router->open_cluster(); })
            .and_then([&router, &start] {
                router->add_operation(start.log_level);
                router->add_monitoring();
                return router->get<ReloadModule>().apply(Config(router->config_), start.policies);
            });
    if (!opened.has_value()) {
        return std::unexpected(opened.error());
    }
    router->publisher_->publish_state();
    return router;
}

Router::Result Router::open_core() {
    auto pools = Pools::open(plan_);
    if (!pools.has_value()) {
        return std::unexpected(pools.error());
    }
    pools_ = std::move(*pools);
    if (Result opened = open_module<Tables>(config_, plan_); !opened.has_value()) {
        return opened;
    }
    auto& tables = get<Tables>();
    publisher_ = &add<Publisher>({modules_, tables.qsbr()});
    const auto& workers =
        add<Workers>({config_, plan_, clock_, pools_, tables, *publisher_, cpus_});
    add<FrameIo>({config_, plan_, clock_, pools_, *publisher_, workers});
    return {};
}

void Router::add_network() {
    auto& tables = get<Tables>();
    const auto& workers = get<Workers>();
    auto& io = get<FrameIo>();
    auto& store = add<StoreModule>({config_, clock_, tables.rib(), *publisher_, io, helper_cpus_});
    add<HandoverModule>({config_, tables.rib(), tables.fib(), store});
    auto& ports = add<Ports>(
        {config_, clock_, pools_, tables.qsbr(), *publisher_, workers, events_, plan_.nodes});
    add<PortCommands>({config_, clock_, ports, workers, io, tables.rib(), cpus_});
    add<BondsModule>({ports});
    add<NeighboursModule>({config_, clock_, *publisher_, io, ports});
    add<GatewaysModule>({ports, get<NeighboursModule>()});
    add<SharedAddressModule>({config_,
                              clock_,
                              *publisher_,
                              workers,
                              io,
                              events_,
                              ports,
                              get<NeighboursModule>().neighbours()});
    add<PolicyModule>({config_, *publisher_, workers});
    add<RateLimitModule>({config_, clock_, tables});
}

void Router::add_routes() {
    routing::Fib& fib = get<Tables>().fib();
    routing::Rib& rib = get<Tables>().rib();
    auto& io = get<FrameIo>();
    Neighbours& neighbours = get<NeighboursModule>().neighbours();
    auto& lookups = add<LookupModule>({config_, clock_, fib, rib, get<Workers>(), io});
    add<AccessModule>(
        {fib, rib, *publisher_, lookups.fib_maintenance(), config_.dataplane.workers});
    auto& routes = add<RoutesModule>(
        {config_, clock_, fib, rib, events_, neighbours, lookups.fib_maintenance()});
    auto& paths = add<PathsModule>({config_,
                                    clock_,
                                    *publisher_,
                                    io,
                                    events_,
                                    get<Ports>(),
                                    neighbours,
                                    routes.router_table()});
    add<HostMtuModule>({config_, rib, *publisher_, get<NeighboursModule>(), paths});
    add<CompletenessModule>({*publisher_, routes.router_table(), rib, get<StoreModule>()});
    add<RouteCommands>({config_,
                        clock_,
                        fib,
                        rib,
                        *publisher_,
                        neighbours,
                        routes.router_table(),
                        routes.fib_writer(),
                        paths.path_tests(),
                        paths.mtu_probes()});
}

void Router::add_agents() {
    auto& tables = get<Tables>();
    auto& workers = get<Workers>();
    auto& io = get<FrameIo>();
    auto& store = get<StoreModule>();
    auto& neighbours = get<NeighboursModule>();
    auto& routes = get<RoutesModule>();
    FibMaintenance& maintenance = get<LookupModule>().fib_maintenance();
    auto& identity = add<IdentityModule>({config_,
                                          clock_,
                                          tables,
                                          *publisher_,
                                          workers,
                                          io,
                                          events_,
                                          get<Ports>(),
                                          neighbours,
                                          store,
                                          spare_threads_});
    auto& agents = add<AgentsModule>({config_,
                                      tables,
                                      *publisher_,
                                      workers,
                                      io,
                                      builder_,
                                      spare_threads_,
                                      memory_guard_,
                                      store,
                                      neighbours,
                                      get<PolicyModule>().policies(),
                                      routes.router_table(),
                                      routes.fib_writer(),
                                      maintenance.discovery(),
                                      maintenance.access(),
                                      identity,
                                      get<CompletenessModule>().completeness()});
    agents.registrar().ask_tenants(std::bind_front(&AccessModule::tenant_of, &get<AccessModule>()));
    add<StrayModule>(
        {config_, tables, *publisher_, io, neighbours, identity.ownership(), agents.registrar()});
    add<SilenceModule>({tables,
                        *publisher_,
                        get<Workers>(),
                        io,
                        get<PortCommands>().rates(),
                        neighbours,
                        maintenance,
                        agents});
    add<StatsModule>({config_, tables, *publisher_, io, agents});
    add<AgentCommands>({config_,
                        clock_,
                        tables.fib(),
                        tables.rib(),
                        *publisher_,
                        store,
                        neighbours.neighbours(),
                        maintenance,
                        routes.router_table(),
                        agents.patterns(),
                        get<SilenceModule>().outage_notices()});
    add<CapabilityCommands>({config_,
                             clock_,
                             tables.fib(),
                             tables.rib(),
                             workers,
                             agents.capabilities(),
                             agents.patterns(),
                             get<StatsModule>()});
    add<RulesModule>(
        {config_, clock_, tables, get<PolicyModule>().policies(), routes.router_table(), agents});
}

Router::Result Router::open_devices() {
    auto& ports = get<Ports>();
    return get<StoreModule>()
        .open_file()
        .and_then([this, &ports] {
            config_.cluster.default_node = get<StoreModule>().default_node();
            return ports.open_devices();
        })
        .and_then([this, &ports] {
            const Capabilities& capabilities = get<AgentsModule>().capabilities();
            return get<Workers>().create(
                ports.queues(), capabilities.sets(), capabilities.selections());
        });
}

bool Router::settle_tables() {
    const std::uint64_t now_ms = clock_.now_ms();
    auto& agents = get<AgentsModule>();
    builder_.collect();
    spare_threads_.collect();
    publisher_->publish_routes(now_ms);
    agents.capabilities().publish_all(now_ms);
    agents.patterns().turn(now_ms);
    return builder_.pending() + spare_threads_.pending() > 0 ||
           get<RoutesModule>().is_work_pending() || agents.is_work_pending();
}

Router::Result Router::open_cluster() {
    if (!config_.cluster.address) {
        return {};
    }
    auto& tables = get<Tables>();
    auto& routes = get<RoutesModule>();
    return open_module<ClusterModule>(ClusterModule::Parts{config_,
                                                           clock_,
                                                           tables.fib(),
                                                           tables.rib(),
                                                           *publisher_,
                                                           events_,
                                                           get<StoreModule>(),
                                                           get<LookupModule>().fib_maintenance(),
                                                           routes.fib_writer(),
                                                           routes.router_table(),
                                                           get<PathsModule>(),
                                                           get<CompletenessModule>(),
                                                           get<IdentityModule>().ownership(),
                                                           get<StrayModule>().strays(),
                                                           get<AgentsModule>(),
                                                           get<SilenceModule>().outage_notices(),
                                                           builder_});
}

void Router::add_operation(std::optional<LogLevel> log_level) {
    auto& tables = get<Tables>();
    const auto& workers = get<Workers>();
    auto& policy = get<PolicyModule>();
    auto& routes = get<RoutesModule>();
    auto& agents = get<AgentsModule>();
    auto* const cluster = modules_.find<ClusterModule>();
    add<ServiceModule>({config_,
                        clock_,
                        tables.rib(),
                        *publisher_,
                        workers,
                        get<SharedAddressModule>(),
                        routes.router_table(),
                        get<PathsModule>().path_tests(),
                        agents,
                        get<CompletenessModule>().completeness(),
                        cluster == nullptr ? nullptr : &cluster->cluster(),
                        {get<Ports>(), workers, get<FrameIo>(), get<PathsModule>()}});
    add<SiteAddressModule>({config_,
                            clock_,
                            *publisher_,
                            workers,
                            get<FrameIo>(),
                            tables.rib(),
                            get<NeighboursModule>().neighbours(),
                            get<KernelModule>(),
                            get<ServiceModule>()});
    add<TraceModule>({config_,
                      plan_,
                      clock_,
                      *publisher_,
                      routes.router_table(),
                      tables.rib().names(),
                      cluster == nullptr ? nullptr : &cluster->cluster()});
    add<BackupModule>(
        {config_, clock_, get<StoreModule>(), cluster == nullptr ? nullptr : &cluster->cluster()});
    add<ReloadModule>({config_, clock_, modules_, *publisher_, builder_, policy, log_level});
    add<AdminModule>({config_, clock_, catalog(), modules_, events_, tables.rib()});
}

void Router::add_monitoring() {
    auto& tables = get<Tables>();
    const auto& workers = get<Workers>();
    auto& policy = get<PolicyModule>();
    auto& routes = get<RoutesModule>();
    auto& agents = get<AgentsModule>();
    auto* const cluster = modules_.find<ClusterModule>();
    add<MonitoringModule>({clock_, catalog(), modules_, workers});
    add<CyclesModule>({cycles_});
    add<GateAdviceModule>({config_, tables.rib()});
    add<AdviceModule>({config_, modules_});
    add<MemoryModule>({config_,
                       plan_,
                       memory_guard_,
                       pools_,
                       tables,
                       workers,
                       get<NeighboursModule>().neighbours(),
                       policy.policies(),
                       get<LookupModule>().fib_maintenance().rekeying(),
                       routes.fib_writer(),
                       routes.table_alarm(),
                       agents.capabilities(),
                       agents.patterns(),
                       cluster == nullptr ? nullptr : &cluster->commands()});
    add<LimitsModule>({config_, modules_});
    add<PeersModule>({config_,
                      clock_,
                      tables.rib(),
                      routes.router_table(),
                      get<SharedAddressModule>(),
                      get<LookupModule>(),
                      get<MonitoringModule>(),
                      get<AdviceModule>(),
                      policy.policies(),
                      cluster,
                      {config_,
                       clock_,
                       tables.rib(),
                       *publisher_,
                       get<StoreModule>(),
                       get<IdentityModule>(),
                       get<ReloadModule>()}});
}

std::expected<void, std::string> Router::start() {
    // Apply the whole configuration before the first frame arrives: a capture file can end
    // within one cycle. This takes two cycles, because next hops are published before their
    // routes. Leases do not expire meanwhile, as no agent could renew them.
    const std::uint64_t started_at_ms = clock_.now_ms();
    for (const auto& module : modules_.all()) {
        if (Result started = module->start(started_at_ms); !started.has_value()) {
            return started;
        }
    }
    serve(started_at_ms);
    serve(started_at_ms);
    get<AgentsModule>().capabilities().publish_all(started_at_ms);
    second_began_ms_ = clock_.now_ms();
    get<Tables>().rib().restart_leases(second_began_ms_);
    get<Workers>().launch();
    return {};
}

Conservation Router::stop() {
    get<Workers>().join();
    std::for_each(
        modules_.all().rbegin(), modules_.all().rend(), [](const auto& module) { module->stop(); });
    return check_conservation(config_, get<Workers>(), get<FrameIo>(), pools_);
}

}  // namespace posthaste::controlplane
