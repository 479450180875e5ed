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
#include "controlplane/core/table_watch.h"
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

constexpr LimitKind remote_offers_kind(std::string_view name, const TableKind& table) {
    return {.name = name,
            .key = table.key,
            .note = "Local agents count towards it. Each router and tenant keeps its fair share.",
            .effect =
                "further agents of other routers are reached by their id only; show gossip counts "
                "them as without_offers",
            .logged = false};
}

constexpr LimitKind kOpenFilesLimit{
    .name = "open files",
    .key = "ulimit -n, or LimitNOFILE of the service",
    .note =
        "The systemd service sets 65,536. A cluster needs twice routers_max plus 1,280. The router "
        "raises its soft limit accordingly and warns if the hard limit is lower.",
    .effect = "connections of other routers and of operators fail"};
constexpr LimitKind kPuntRingLimit{
    .name = "punt ring",
    .key = "[dataplane] punt_ring",
    .note =
        "Minimum size per worker and frame type; 511 by default. Drops are counted as punt_full. "
        "Registering agents are told when to retry.",
    .effect = "requests for the control thread are dropped, and their senders retry them"};
constexpr LimitKind kConversationsLimit{
    .name = "conversations",
    .key = "[capabilities] conversations",
    .note = "Per worker.",
    .effect = "an older conversation is evicted, and its provider is selected again",
    .logged = false};
constexpr LimitKind kSelectionCacheLimit{
    .name = "bytes of the selection cache",
    .key = "[capabilities] selection_cache_mb",
    .effect = "load balancing takes longer for the other capabilities, with the same result",
    .logged = false};
constexpr LimitKind kErrorAnswersLimit{
    .name = "error answers per second",
    .key = "[port] error_rate",
    .note = "Per port. Each tenant and agent gets a fair share.",
    .effect = "senders are not told why their frames were dropped"};
constexpr LimitKind kNotHereReportsLimit{
    .name = "not-here reports per second",
    .fixed = dataplane::MisroutedReports::kPerSecond,
    .note = "Per worker.",
    .effect = "other routers correct their routes later, by the claims"};
constexpr LimitKind kKnownHostsLimit{
    .name = "known hosts",
    .key = kNeighboursKind.key,
    .effect = "show neighbours omits additional hosts, but their agents work",
    .logged = false};
constexpr LimitKind kNextHopsLimit{
    .name = "next hops", .key = kNeighboursKind.key, .effect = kNeighboursKind.when_full};
constexpr LimitKind kArpAndNdRepliesLimit{
    .name = "ARP and ND replies per second",
    .key = kNeighboursKind.key,
    .note = "Per port; at least 1,000.",
    .effect = "hosts must ask again for the MAC address of the router"};
constexpr LimitKind kPingRepliesLimit{.name = "ping replies per second",
                                      .fixed = Neighbours::kReplyRate,
                                      .note = "Per port.",
                                      .effect = "pings get no reply"};
constexpr LimitKind kRouterSlotsLimit{.name = "router slots",
                                      .fixed = routing::RouterMask::kRoutersMax,
                                      .note = "Shared by [router] sections and cluster members.",
                                      .effect = "no message reaches further routers"};
constexpr LimitKind kChangesForStoreLimit{
    .name = "changes that wait for the store",
    .fixed = SavedAgents::kPendingMax,
    .effect = "registrations are refused until the disk has caught up"};
constexpr LimitKind kAnswersForStoreLimit{
    .name = "answers that wait for the store",
    .fixed = PendingAcks::kHeldMax,
    .effect = "registrations are refused until the disk has caught up"};
constexpr LimitKind kPatternTrialsLimit{
    .name = "pattern trials",
    .fixed = Patterns::kWaitingMax,
    .effect = "registrations with new regular expressions are refused"};
constexpr LimitKind kReleasedIdsLimit{
    .name = "released ids",
    .fixed = Ownership::kIdsKept,
    .note = "Each agent release occupies an entry for 10 minutes.",
    .effect = "a further release cancels the oldest"};
constexpr LimitKind kTracesLimit{
    .name = "traces",
    .fixed = Tracing::kOwnMax,
    .note = "Includes captures. Other routers may run 4 additional traces on this router.",
    .effect = "a further trace is refused",
    .logged = false};
constexpr LimitKind kRoutersOfTheClusterLimit{.name = "routers of the cluster",
                                              .key = "[cluster] routers_max",
                                              .effect = "further routers are refused",
                                              .logged = false};
constexpr LimitKind kMembersLimit{.name = "members",
                                  .fixed = gossip::membership::MembershipLimits{}.members_max,
                                  .note = "Includes Serf agents.",
                                  .effect = "further members are ignored"};
constexpr LimitKind kMembershipConnectionsLimit{
    .name = "membership connections",
    .fixed = gossip::membership::MembershipLimits{}.accepted_max(),
    .note = "Inbound connections only.",
    .effect = "other members must try again to join or to compare their lists"};
constexpr LimitKind kClusterKeysLimit{.name = "cluster keys",
                                      .fixed = gossip::seal::kKeysMax,
                                      .effect = "a further key is refused",
                                      .logged = false};
constexpr LimitKind kBytesOfCapabilityListsLimit{.name = "bytes of capability lists",
                                                 .key = kClaimsKind.key,
                                                 .note = "The capacity is derived from this key.",
                                                 .effect = kListsKind.when_full};
constexpr LimitKind kWithdrawnClaimsLimit{
    .name = "withdrawn claims",
    .key = kClaimsKind.key,
    .note =
        "Each router keeps its share of a quarter of the unused entries: at least "
        "claims_max / (2 * routers_max), and at most 65536.",
    .effect = "the oldest is evicted; a router that has missed it reads all claims again",
    .logged = false};
constexpr LimitKind kProvisionalClaimsLimit{
    .name = "provisional claims",
    .fixed = gossip::claims::StoreLimits{}.provisional_max,
    .note = "Replies from other routers to discovery queries.",
    .effect = "new agents of other routers are reached only when their claims arrive"};
constexpr LimitKind kProvidersForOtherRoutersLimit =
    remote_offers_kind("providers for other routers", kProvidersKind);
constexpr LimitKind kCapabilityNamesForOtherRoutersLimit =
    remote_offers_kind("capability names for other routers", kNamesKind);
constexpr LimitKind kPatternsForOtherRoutersLimit =
    remote_offers_kind("patterns for other routers", kPatternsKind);

constexpr LimitKind kLimitKinds[] = {kOpenFilesLimit,
                                     kPuntRingLimit,
                                     kConversationsLimit,
                                     kSelectionCacheLimit,
                                     kErrorAnswersLimit,
                                     kNotHereReportsLimit,
                                     kKnownHostsLimit,
                                     kNextHopsLimit,
                                     kArpAndNdRepliesLimit,
                                     kPingRepliesLimit,
                                     kRouterSlotsLimit,
                                     kChangesForStoreLimit,
                                     kAnswersForStoreLimit,
                                     kPatternTrialsLimit,
                                     kReleasedIdsLimit,
                                     kTracesLimit,
                                     kRoutersOfTheClusterLimit,
                                     kMembersLimit,
                                     kMembershipConnectionsLimit,
                                     kClusterKeysLimit,
                                     kBytesOfCapabilityListsLimit,
                                     kWithdrawnClaimsLimit,
                                     kProvisionalClaimsLimit,
                                     kProvidersForOtherRoutersLimit,
                                     kCapabilityNamesForOtherRoutersLimit,
                                     kPatternsForOtherRoutersLimit};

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
    return {.kind = kOpenFilesLimit, .used = used, .capacity = limit.rlim_cur};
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
            // Rings differ in size, so report the one that is closest to full.
            const auto kind = static_cast<dataplane::PuntClass>(of);
            const dataplane::PuntRing& ring = worker->punts(kind);
            const std::uint64_t used = ring.size();
            if (kind != dataplane::PuntClass::vrrp &&
                (punt_room == 0 || used * punt_room > punted * ring.capacity())) {
                punted = used;
                punt_room = ring.capacity();
            }
        }
        conversations =
            std::max<std::uint64_t>(conversations, worker->counters().capability.held.read());
        conversations_room = worker->conversations_max();
        not_reported += worker->lookups().misrouted_limited.read();
        for (std::size_t port = 0; port < config.ports.size(); ++port) {
            const auto& counters = worker->counters().port[port];
            not_answered += counters.answers_suppressed.read();
            not_punted += counters.drops[static_cast<std::size_t>(routing::Drop::punt_full)].read();
        }
    }
    rows.push_back(
        {.kind = kPuntRingLimit, .used = punted, .capacity = punt_room, .refused = not_punted});
    rows.push_back(
        {.kind = kConversationsLimit, .used = conversations, .capacity = conversations_room});
    rows.push_back({.kind = kSelectionCacheLimit,
                    .used = modules.find<AgentsModule>()->capabilities().selections().table_bytes(),
                    .capacity = std::uint64_t{config.capabilities.selection_cache_mb} << 20});
    rows.push_back(
        {.kind = kErrorAnswersLimit,
         .capacity =
             std::ranges::max_element(config.ports, {}, &PortConfig::error_rate)->error_rate,
         .refused = not_answered});
    rows.push_back({.kind = kNotHereReportsLimit, .refused = not_reported});
}

void add_next_hop_limits(const Config& config, const Modules& modules, LimitRows& rows) {
    const Neighbours& neighbours = modules.find<NeighboursModule>()->neighbours();
    const NeighbourCounters& counters = neighbours.counters();
    const std::uint32_t most = config.neighbours.neighbours_max;
    rows.push_back({.kind = kKnownHostsLimit,
                    .used = neighbours.count(),
                    .capacity = most,
                    .refused = counters.learn_refused});
    rows.push_back({.kind = kNextHopsLimit,
                    .used = neighbours.next_hops(),
                    .capacity = most,
                    .refused = counters.next_hops_refused});
    rows.push_back({.kind = kArpAndNdRepliesLimit,
                    .capacity = neighbours.reply_rate(),
                    .refused = counters.replies_suppressed - counters.echoes_suppressed});
    rows.push_back({.kind = kPingRepliesLimit, .refused = counters.echoes_suppressed});
    const auto& routers = modules.find<RoutesModule>()->router_table().routers();
    rows.push_back(
        {.kind = kRouterSlotsLimit,
         .used = static_cast<std::uint64_t>(std::ranges::count(routers, true, &RouterSlot::used))});
}

void add_request_limits(const Modules& modules, LimitRows& rows) {
    const StoreModule& store = *modules.find<StoreModule>();
    rows.push_back({.kind = kChangesForStoreLimit, .used = store.waiting_changes()});
    rows.push_back({.kind = kAnswersForStoreLimit, .used = store.in_flight()});
    rows.push_back(
        {.kind = kPatternTrialsLimit, .used = modules.find<AgentsModule>()->patterns().waiting()});
    rows.push_back({.kind = kReleasedIdsLimit,
                    .used = modules.find<IdentityModule>()->ownership().released()});
    rows.push_back({.kind = kTracesLimit, .used = modules.find<TraceModule>()->tracing().own()});
}

void add_cluster_limits(const Config& config, const Modules& modules, LimitRows& rows) {
    ClusterSource& source = modules.find<ClusterModule>()->commands().source();
    const ClusterCounters sockets = source.sockets();
    const gossip::claims::ClaimStore& store = source.routes().store();
    const gossip::claims::StoreLimits& limits = store.options().limits;
    const routing::Rib& rib = modules.find<Tables>()->rib();
    const CapabilitiesConfig& offers = config.capabilities;
    rows.push_back(
        {.kind = kRoutersOfTheClusterLimit,
         .used = source.feed().routers + source.feed().routers_waiting + 1,
         .capacity = config.cluster.routers_max,
         .refused = sockets.members_refused[static_cast<std::size_t>(MemberRefusal::too_many)]});
    rows.push_back({.kind = kMembersLimit,
                    .used = source.members().size(),
                    .refused = source.counters().refused[static_cast<std::size_t>(
                        gossip::membership::Refusal::too_many_members)]});
    rows.push_back({.kind = kMembershipConnectionsLimit, .refused = sockets.streams_refused});
    rows.push_back({.kind = kClusterKeysLimit, .used = source.keys()});
    rows.push_back({.kind = kBytesOfCapabilityListsLimit,
                    .used = store.sets().bytes(),
                    .capacity = limits.sets.bytes_max});
    const gossip::claims::Keyspace& own = *store.keyspace(store.self());
    rows.push_back({.kind = kWithdrawnClaimsLimit,
                    .used = own.gone,
                    .capacity = std::max<std::uint64_t>(
                        plane_options(config.cluster).own.withdrawn_max, store.withdrawn_share())});
    rows.push_back({.kind = kProvisionalClaimsLimit,
                    .used = store.provisional(),
                    .capacity = limits.provisional_max});
    rows.push_back({.kind = kProvidersForOtherRoutersLimit,
                    .used = rib.offers_held(),
                    .capacity = offers.providers_max});
    rows.push_back({.kind = kCapabilityNamesForOtherRoutersLimit,
                    .used = rib.names_held(),
                    .capacity = offers.names_max});
    rows.push_back({.kind = kPatternsForOtherRoutersLimit,
                    .used = rib.patterns_held(),
                    .capacity = offers.patterns_max});
}

}  // namespace

std::span<const LimitKind> limit_kinds() {
    return kLimitKinds;
}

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
