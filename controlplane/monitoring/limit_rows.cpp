// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/limit_rows.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <system_error>

#include "controlplane/agents/agents_module.h"
#include "controlplane/cluster/cluster_module.h"
#include "controlplane/cluster/cluster_options.h"
#include "controlplane/core/tables.h"
#include "controlplane/core/workers.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/routes/routes_module.h"
#include "controlplane/store/store_module.h"
#include "controlplane/trace/trace_module.h"

namespace posthaste::controlplane {

namespace {

using LimitRows = std::vector<LimitRow>;

LimitRow open_files_row() {
    constexpr const char* kFolder = "/proc/self/fd";
    rlimit limit{};
    ::getrlimit(RLIMIT_NOFILE, &limit);

    // Since Linux 6.2 the size of the folder is the number of descriptors.
    struct stat folder {};

    auto used = ::stat(kFolder, &folder) == 0 ? static_cast<std::uint64_t>(folder.st_size) : 0;
    if (used == 0) {
        std::error_code error;
        for (std::filesystem::directory_iterator at(kFolder, error); at != end(at);
             at.increment(error)) {
            ++used;
        }
        used = error == std::errc::too_many_files_open ? limit.rlim_cur : used;
    }
    return {.name = "open files",
            .used = used,
            .capacity = limit.rlim_cur,
            .key = "ulimit -n, or LimitNOFILE of the service",
            .effect = "connections of other routers and of operators fail"};
}

void add_worker_limits(const Config& config, const Modules& modules, LimitRows& rows) {
    std::uint64_t punted = 0;
    std::uint64_t punt_room = 0;
    std::uint64_t conversations = 0;
    std::uint64_t conversations_room = 0;
    std::uint64_t not_reported = 0;
    std::uint64_t not_punted = 0;
    std::uint64_t not_answered =
        modules.find<AgentsModule>()->registrar().counters().errors_suppressed;
    for (const auto& worker : *modules.find<Workers>()) {
        for (std::size_t of = 0; of < dataplane::kPuntClassCount; ++of) {
            punted = std::max<std::uint64_t>(
                punted, worker->punts(static_cast<dataplane::PuntClass>(of)).size());
        }
        conversations =
            std::max<std::uint64_t>(conversations, worker->counters().capability.held.read());
        punt_room = worker->punts(dataplane::PuntClass::registration).capacity();
        conversations_room = worker->conversations_max();
        not_reported += worker->lookups().misrouted_limited.read();
        for (std::size_t port = 0; port < config.ports.size(); ++port) {
            const auto& counters = worker->counters().port[port];
            not_answered += counters.answers_suppressed.read();
            not_punted += counters.drops[static_cast<std::size_t>(routing::Drop::punt_full)].read();
        }
    }
    rows.push_back(
        {.name = "punt ring",
         .used = punted,
         .capacity = punt_room,
         .refused = not_punted,
         .key = "[dataplane] punt_ring",
         .effect = "requests for the control thread are dropped, and their senders repeat them"});
    rows.push_back({.name = "conversations",
                    .used = conversations,
                    .capacity = conversations_room,
                    .key = "[capabilities] conversations"});
    rows.push_back(
        {.name = "error answers per second",
         .capacity =
             std::ranges::max_element(config.ports, {}, &PortConfig::error_rate)->error_rate,
         .refused = not_answered,
         .key = "[port] error_rate",
         .effect = "senders are not told why their frames were dropped"});
    rows.push_back({.name = "not-here reports per second",
                    .capacity = dataplane::MisroutedReports::kPerSecond,
                    .refused = not_reported,
                    .effect = "other routers correct their routes later, by the claims"});
}

void add_next_hop_limits(const Config& config, const Modules& modules, LimitRows& rows) {
    constexpr std::string_view kKey = "[neighbours] neighbours_max";
    const Neighbours& neighbours = modules.find<NeighboursModule>()->neighbours();
    const NeighbourCounters& counters = neighbours.counters();
    const std::uint32_t most = config.neighbours.neighbours_max;
    rows.push_back({.name = "known hosts",
                    .used = neighbours.count(),
                    .capacity = most,
                    .refused = counters.learn_refused,
                    .key = kKey});
    rows.push_back({.name = "next hops",
                    .used = neighbours.next_hops(),
                    .capacity = most,
                    .refused = counters.next_hops_refused,
                    .key = kKey,
                    .effect = "further routers, their further paths, and agents without a MAC "
                              "address are left out"});
    rows.push_back({.name = "ARP and ND replies per second",
                    .capacity = neighbours.reply_rate(),
                    .refused = counters.replies_suppressed - counters.echoes_suppressed,
                    .key = kKey,
                    .effect = "hosts must ask again for the MAC address of the router"});
    rows.push_back({.name = "ping replies per second",
                    .capacity = Neighbours::kReplyRate,
                    .refused = counters.echoes_suppressed,
                    .effect = "pings get no answer"});
    const auto& routers = modules.find<RoutesModule>()->router_table().routers();
    rows.push_back(
        {.name = "router slots",
         .used = static_cast<std::uint64_t>(std::ranges::count(routers, true, &RouterSlot::used)),
         .capacity = routing::RouterMask::kRoutersMax,
         .effect = "no message reaches further routers"});
}

void add_request_limits(const Modules& modules, LimitRows& rows) {
    const StoreModule& store = *modules.find<StoreModule>();
    rows.push_back({.name = "changes that wait for the store",
                    .used = store.waiting_changes(),
                    .capacity = SavedAgents::kPendingMax,
                    .effect = "registrations are refused until the disk has caught up"});
    rows.push_back({.name = "answers that wait for the store",
                    .used = store.in_flight(),
                    .capacity = PendingAcks::kHeldMax,
                    .effect = "registrations are refused until the disk has caught up"});
    rows.push_back({.name = "pattern trials",
                    .used = modules.find<AgentsModule>()->patterns().waiting(),
                    .capacity = Patterns::kWaitingMax,
                    .effect = "registrations with new regular expressions are refused"});
    rows.push_back({.name = "released ids",
                    .used = modules.find<IdentityModule>()->ownership().released(),
                    .capacity = Ownership::kIdsKept,
                    .effect = "a further release cancels the oldest"});
    rows.push_back({.name = "traces",
                    .used = modules.find<TraceModule>()->tracing().own(),
                    .capacity = Tracing::kOwnMax});
}

// The agents of other routers get a place while the last quarter of the table is free.
LimitRow remote_offers_row(std::string_view name,
                           std::uint64_t held,
                           std::uint64_t most,
                           std::string_view key) {
    return {.name = name,
            .used = held,
            .capacity = routing::Sharing{}.elsewhere(most).places,
            .key = key};
}

void add_cluster_limits(const Config& config, const Modules& modules, LimitRows& rows) {
    constexpr std::string_view kClaims = "[cluster] claims_max";
    constexpr gossip::membership::MembershipLimits kMembership;
    ClusterSource& source = modules.find<ClusterModule>()->commands().source();
    const ClusterCounters sockets = source.sockets();
    const gossip::claims::ClaimStore& store = source.routes().store();
    const gossip::claims::StoreLimits& limits = store.options().limits;
    const routing::Rib& rib = modules.find<Tables>()->rib();
    const CapabilitiesConfig& offers = config.capabilities;
    rows.push_back(
        {.name = "routers of the cluster",
         .used = source.feed().routers + source.feed().routers_waiting + 1,
         .capacity = config.cluster.routers_max,
         .refused = sockets.members_refused[static_cast<std::size_t>(MemberRefusal::too_many)],
         .key = "[cluster] routers_max"});
    rows.push_back({.name = "members",
                    .used = source.members().size(),
                    .capacity = kMembership.members_max,
                    .refused = source.counters().refused[static_cast<std::size_t>(
                        gossip::membership::Refusal::too_many_members)],
                    .effect = "further members are ignored"});
    rows.push_back({.name = "membership connections",
                    .capacity = kMembership.accepted_max(),
                    .refused = sockets.streams_refused,
                    .effect = "other members must try again to join or to compare their lists"});
    rows.push_back(
        {.name = "cluster keys", .used = source.keys(), .capacity = gossip::seal::kKeysMax});
    rows.push_back({.name = "bytes of capability lists",
                    .used = store.sets().bytes(),
                    .capacity = limits.sets.bytes_max,
                    .key = kClaims,
                    .effect = "agents with a list that no other agent has are refused"});
    const gossip::claims::Keyspace& own = *store.keyspace(store.self());
    rows.push_back({.name = "withdrawn claims",
                    .used = own.gone,
                    .capacity = plane_options(config.cluster).own.withdrawn_max,
                    .key = kClaims});
    rows.push_back(
        {.name = "provisional claims",
         .used = store.provisional(),
         .capacity = limits.provisional_max,
         .effect = "new agents of other routers are reached only when their claims arrive"});
    rows.push_back(remote_offers_row("providers for other routers",
                                     rib.offers_held(),
                                     offers.providers_max,
                                     "[capabilities] providers_max"));
    rows.push_back(remote_offers_row("capability names for other routers",
                                     rib.names_held(),
                                     offers.names_max,
                                     "[capabilities] names_max"));
    rows.push_back(remote_offers_row("patterns for other routers",
                                     rib.patterns_held(),
                                     offers.patterns_max,
                                     "[capabilities] patterns_max"));
}

}  // namespace

std::vector<LimitRow> limit_rows(const Config& config, const Modules& modules) {
    LimitRows rows{open_files_row()};
    add_worker_limits(config, modules, rows);
    add_next_hop_limits(config, modules, rows);
    add_request_limits(modules, rows);
    if (modules.find<ClusterModule>() != nullptr) {
        add_cluster_limits(config, modules, rows);
    }
    return rows;
}

}  // namespace posthaste::controlplane
