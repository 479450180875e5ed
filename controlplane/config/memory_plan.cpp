// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/memory_plan.h"

#include <algorithm>
#include <bit>
#include <format>
#include <sstream>

#include "controlplane/config/access_defaults.h"
#include "controlplane/config/config.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/config/ring_sizes.h"
#include "controlplane/config/table_defaults.h"
#include "dataplane/burst/burst.h"
#include "dataplane/ports/drivers.h"
#include "dataplane/ports/pool.h"
#include "dataplane/ports/port.h"
#include "dataplane/ports/vdev.h"
#include "dataplane/stages/name_check.h"
#include "gossip/claims/claim_store.h"
#include "gossip/claims/keyspace.h"
#include "routing/access/access_table.h"
#include "routing/access/ways_back.h"
#include "routing/base/shared_table.h"
#include "routing/capability/flow_cache.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/negative_cache.h"
#include "routing/memory_estimate.h"

namespace posthaste::controlplane {
namespace {

// Bursts that a worker holds at once: in the pipeline, copies for further recipients, being
// sent, and in a driver that collects frames.
constexpr std::uint64_t kBurstsInHand = 4;

// A cache of rte_mempool grows to one and a half times its size before it returns mbufs.
constexpr std::uint64_t kCacheFrames = 256 * 3 / 2;

constexpr std::uint64_t kMbufsMin = 1024;

constexpr std::uint32_t kCacheLinesMax = 1U << 24;  // 1 GiB for each worker

// Shares of cache_kb = auto. Routes get the other 60 %, and what these two cannot use.
constexpr std::uint64_t kUnknownIdsPercent = 25;
constexpr std::uint64_t kConversationsPercent = 15;
// An entry lives for a second, and in that time other routers answer far fewer questions.
constexpr std::uint64_t kNegativeEntriesMax = 262'144;
constexpr std::uint64_t kConversationsMax = 1U << 24;  // as for the key
constexpr std::uint64_t kConversationsPerAgent = 16;

// The most frames that the control thread builds before they enter a ring.
constexpr std::uint64_t kControlInHand = 1024;

// Memory that DPDK and its drivers allocate for themselves: shared data of ports, lists of
// mempools and rings, heap elements, and a part for each queue.
constexpr std::uint64_t kReserveBase = 16 * kMegabyte;
constexpr std::uint64_t kPerQueue = 256 * 1024;
constexpr std::uint64_t kReservePercent = 10;

// For each member, the bonding driver makes a pool of LACP frames that can fill all its transmit
// rings (bond_mode_8023ad_activate_slave). It lies on the member's node.
constexpr std::uint64_t kLacpFrameBytes = 512;
constexpr std::uint64_t kLacpPoolBase = 2 * kMegabyte;  // its caches

// Rounded up.
std::uint64_t megabytes(std::uint64_t bytes) {
    return (bytes + kMegabyte - 1) / kMegabyte;
}

// Under overload a worker reads up to one ring ahead on each queue, but only while an eighth of the
// pool is free. With NICs those frames take the mbufs of `second_rings`. Returns what the pool then
// lacks of that eighth. A file that fixes the memory gets no more.
std::uint64_t read_ahead_mbufs(const Config& config, const MemoryPlan& plan) {
    if (!config.dataplane.shed || plan.second_rings == 0 || config.eal.memory_mb != 0) {
        return 0;
    }
    const std::uint64_t in_use = plan.rx_rings + plan.second_rings + plan.tx_rings + plan.slack;
    const std::uint64_t wanted = (in_use + plan.backlogs + plan.handoff) / 7;
    return wanted - std::min(wanted, plan.exchange);
}

struct Queues {
    std::uint64_t rx = 1;
    std::uint64_t tx = 1;
    std::uint64_t shared = 0;  // tx queues that need a handoff ring
};

Queues queues_of(const PortConfig& port, const std::string& device, const Config& config) {
    const unsigned workers = config.dataplane.workers;
    Queues queues;
    queues.rx = std::max<std::uint64_t>(port.queues, 1);
    const bool paired = dataplane::traits_of(device).paired_queues;
    queues.tx = paired ? queues.rx : workers;
    queues.shared =
        workers > queues.tx ? std::min<std::uint64_t>(queues.tx, workers - queues.tx) : 0;
    // The fallback ring is rarely used, so a file that fixes the memory is not refused for it.
    const bool is_fixed = config.dataplane.mbufs != 0 || config.eal.memory_mb != 0;
    if (workers > 1 && !is_fixed && dataplane::traits_of(device).peer_chooses_queues) {
        queues.shared = std::max<std::uint64_t>(queues.shared, 1);  // TxQueue::fallback
    }
    return queues;
}

// Some drivers fill rings of their own size with mbufs, whatever the number of descriptors: af_xdp,
// and memif with zero-copy.
std::uint64_t lent_to_ring(const dataplane::DeviceString& device) {
    if (device.name().starts_with("net_af_xdp")) {
        constexpr std::uint64_t kFillRing = 2'048;  // ETH_AF_XDP_DFLT_NUM_DESCS
        return kFillRing;
    }
    if (!device.name().starts_with("net_memif") || !device.flag("zero-copy")) {
        return 0;
    }
    constexpr unsigned kRingBitsDefault = 10;
    unsigned bits = kRingBitsDefault;
    if (const auto text = device.value("rsize")) {
        std::istringstream(*text) >> bits;
    }
    return std::uint64_t{1} << std::min(bits, 14U);
}

void count_rings(const Config& config,
                 const PortConfig& port,
                 const std::string& text,
                 MemoryPlan& plan) {
    const DataplaneConfig& dataplane = config.dataplane;
    const dataplane::DeviceString device(text);
    const Queues queues = queues_of(port, text, config);
    // Drivers round a ring up to a power of two, and those of cards have a smallest size.
    const std::uint64_t least = device.pci() ? dataplane::kCardDescriptorsMin : 0;
    const auto rx = std::max(std::bit_ceil<std::uint64_t>(dataplane.rx_descriptors), least);
    const auto tx = std::max(std::bit_ceil<std::uint64_t>(dataplane.tx_descriptors), least);
    plan.rx_rings += queues.rx * std::max(rx, lent_to_ring(device));
    // vmxnet3 fills two rings of this size (vmxnet3_dev_rxtx_init). The driver of a PCI card is not
    // known yet, so assume it for all.
    plan.second_rings += device.pci() ? queues.rx * rx : 0;
    plan.tx_rings += queues.tx * std::max(tx, lent_to_ring(device));
    plan.rings += (queues.rx + queues.tx) * kPerQueue;
    plan.rings += is_lacp(port) ? kLacpPoolBase + queues.tx * tx * kLacpFrameBytes : 0;
}

void count_ports(const Config& config, MemoryPlan& plan) {
    for (std::size_t index = 0; index < config.ports.size(); ++index) {
        const PortConfig& port = config.ports[index];
        for (const std::string& device : devices_of(port)) {
            count_rings(config, port, device, plan);
        }
        // A further VLAN has handoff rings like its parent.
        const PortConfig& owner = config.ports[device_port_of(config, index)];
        const std::vector<std::string> devices = devices_of(owner);
        plan.handoff += queues_of(owner, devices.empty() ? "" : devices.front(), config).shared *
                        dataplane::kHandoffFrames;
        plan.mtu = std::max(plan.mtu, port.mtu);
    }
}

std::uint32_t cache_lines_of(std::uint32_t kilobytes) {
    constexpr std::uint32_t kLinesPerKilobyte = 1024 / sizeof(routing::RouteLine);
    return kilobytes == 0 ? 0 : std::bit_floor(kilobytes * kLinesPerKilobyte);
}

// Memory of the claims: a slot and a bucket for each, one partly filled chunk, and a keyspace
// for each router. All claims may exist twice while snapshots are read or after routers have
// restarted.
std::uint64_t claims_bytes(const ClusterConfig& cluster) {
    if (!cluster.address) {
        return 0;
    }
    constexpr std::uint64_t kChunk = routing::Chunked<gossip::claims::Slot>::kChunk;
    constexpr std::uint64_t kKeyspace = 2 * sizeof(gossip::claims::Keyspace);
    const std::uint64_t most = gossip::claims::ClaimStore::with_reserve(cluster.claims_max);
    return (2 * most + kChunk) * kClaimBytes + cluster.routers_max * kKeyspace;
}

// An agent with a list of its own takes two records of claims_max.
std::uint64_t capability_lists_bytes(const Config& config) {
    const std::uint32_t lists = std::min(config.agents.agents_max, config.cluster.claims_max / 2);
    return config.cluster.address ? lists * kCapabilityListBytes : 0;
}

// Adds the size of the tables for the caches that `plan` has, and updates the sums.
void add_tables(const Config& config, MemoryPlan& plan) {
    // Assume as many local agents as are allowed, since these take most memory. Those of the file
    // may have static routes, too.
    const routing::MemoryEstimate estimate = routing::estimate_memory(
        {.local = local_agents_of(config.agents),
         .remote = config.agents.agents_max - local_agents_of(config.agents),
         .static_routes = static_cast<std::uint32_t>(config.routes.size()),
         .names = fib_capacity(config) - config.agents.agents_max,
         .table = config.lookup.table,
         .cache_lines = plan.cache_lines,
         .tenants = static_cast<std::uint32_t>(config.tenants.size() +
                                               (has_agents_without_tenant(config) ? 1 : 0))});
    plan.fib = estimate.fib_bytes();
    plan.rekey = estimate.rekey;
    plan.route_caches = estimate.caches;
    plan.claims = claims_bytes(config.cluster);
    plan.capability_lists = capability_lists_bytes(config);
    plan.conversations = config.dataplane.workers *
                         routing::FlowCache::planned_bytes(config.capabilities.conversations);
    plan.negative_caches =
        routing::NegativeCache::kEntryBytes * plan.negative_entries * config.dataplane.workers;
    plan.names_said = config.dataplane.workers * dataplane::NameCheck::memory_bytes();
    plan.heap = estimate.heap_bytes() + plan.claims + plan.capability_lists + plan.conversations +
                plan.negative_caches + plan.names_said;
    plan.heap += config.tenants.empty() ? 0 : sizeof(routing::AccessTable);
    // The default table takes memory only as it fills, and does not prevent a start.
    if (config.agents.reply_permissions_max != 0) {
        plan.heap += routing::WaysBack::bytes_for(config.agents.reply_permissions_max);
    }
    plan.reserve = 0;
    plan.reserve = reserve_beside(plan.total_bytes());
}

// cache_kb = auto: divides the memory that memory_mb leaves. A cache that is larger than its share,
// by its default or by its own key, takes nothing from the others: it lies outside of DPDK's
// memory.
void size_caches(const Config& config, MemoryPlan& plan) {
    using routing::NegativeCache;
    const std::uint64_t workers = config.dataplane.workers;
    const std::uint64_t all = config.eal.memory_mb / 2 * 2 * kMegabyte;  // whole hugepages
    plan.cache_budget = (all - std::min(all, plan.total_bytes())) * 100 / (100 + kReservePercent);
    const std::uint64_t for_unknown = plan.cache_budget * kUnknownIdsPercent / 100;
    plan.negative_entries = static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(for_unknown / workers / NegativeCache::kEntryBytes,
                                  NegativeCache::kEntries,
                                  kNegativeEntriesMax));
    add_tables(config, plan);
    if (!config.lookup.table) {
        const std::uint64_t for_routes =
            plan.cache_budget - std::min(for_unknown, plan.negative_caches) -
            std::min(plan.cache_budget * kConversationsPercent / 100, plan.conversations);
        plan.cache_lines = static_cast<std::uint32_t>(
            std::min(for_routes / sizeof(routing::RouteLine), workers * kCacheLinesMax));
        add_tables(config, plan);
    }
}

void set_control_pool(const Config& config, std::uint64_t mbufs, MemoryPlan& plan) {
    plan.control_mbufs = static_cast<std::uint32_t>(mbufs);
    plan.control_pool = mbufs * dataplane::mbuf_bytes(plan.mtu, config.eal.hugepages) +
                        dataplane::pool_overhead_bytes(plan.control_mbufs, false);
    plan.reserve = 0;
    plan.reserve = reserve_beside(plan.total_bytes());
}

// Frames of the control thread wait in inject rings, and in the backlogs and transmit rings of
// every worker. Drivers free a sent frame only when they need its place again. A memory_mb that is
// too small for that still starts: the pool then has at least `least` mbufs.
void grow_control_pool(const Config& config, std::uint64_t least, MemoryPlan& plan) {
    const std::uint64_t all = ring_sizes(config.dataplane).inject_total + plan.tx_rings +
                              plan.backlogs + plan.handoff + kControlInHand;
    std::uint64_t more = all - std::min(all, least);
    set_control_pool(config, least + more, plan);
    while (more > 0 && config.eal.memory_mb != 0 && plan.total_mb() > config.eal.memory_mb) {
        more /= 2;
        set_control_pool(config, least + more, plan);
    }
}

}  // namespace

std::uint64_t reserve_beside(std::uint64_t bytes) noexcept {
    return kReserveBase + bytes * kReservePercent / 100;
}

std::uint32_t hugepage_megabytes(std::uint64_t bytes) noexcept {
    const std::uint64_t pages = (bytes + 2 * kMegabyte - 1) / (2 * kMegabyte);
    return static_cast<std::uint32_t>(2 * pages);
}

std::uint64_t frame_pool_bytes(const Config& config, std::uint16_t mtu, std::uint32_t mbufs) {
    return mbufs * dataplane::mbuf_bytes(mtu, config.eal.hugepages) +
           dataplane::pool_overhead_bytes(mbufs, true);
}

std::uint32_t eal_megabytes(const Config& config, const MemoryPlan& plan) {
    if (!plan.nodes.shares.empty()) {
        return plan.nodes.megabytes();
    }
    return config.eal.memory_mb != 0 ? config.eal.memory_mb : plan.total_mb();
}

std::uint32_t with_cluster_reserve(const Config& config, std::uint32_t offers_max) noexcept {
    return static_cast<std::uint32_t>(
        config.cluster.address ? routing::with_offer_reserve(offers_max) : offers_max);
}

std::uint32_t fib_capacity(const Config& config) noexcept {
    const CapabilitiesConfig& capabilities = config.capabilities;
    const std::uint64_t matched =
        capabilities.patterns_max == 0 ? 0 : 2 * std::uint64_t{capabilities.name_cache};
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(
        config.agents.agents_max + with_cluster_reserve(config, capabilities.names_max) + matched,
        routing::Fib::kCapacityMax));
}

MemoryPlan plan_memory(const Config& config) {
    const DataplaneConfig& dataplane = config.dataplane;
    const std::uint64_t workers = dataplane.workers;
    MemoryPlan plan;
    count_ports(config, plan);
    plan.backlogs = workers * config.ports.size() * dataplane.tx_backlog;
    const RingSizes rings = ring_sizes(dataplane);
    plan.exchange = rings.punt_total + rings.inject_total;
    plan.held = config.neighbours.held_max;
    plan.caches = (workers + 1) * kCacheFrames;
    plan.slack = workers * kBurstsInHand * dataplane::kBurstMax;
    plan.read_ahead = read_ahead_mbufs(config, plan);
    plan.mbufs_needed = plan.rx_rings + plan.tx_rings + plan.backlogs + plan.handoff +
                        plan.exchange + plan.held + plan.caches + plan.slack + plan.second_rings +
                        plan.read_ahead;
    plan.frame_mbufs = dataplane.mbufs != 0
                           ? dataplane.mbufs
                           : static_cast<std::uint32_t>(std::max(plan.mbufs_needed, kMbufsMin));
    plan.frame_pool = frame_pool_bytes(config, plan.mtu, plan.frame_mbufs);
    // The least: one backlog and one transmit ring for each port.
    set_control_pool(
        config,
        rings.inject_total +
            config.ports.size() * (dataplane.tx_descriptors + std::uint64_t{dataplane.tx_backlog}) +
            kControlInHand,
        plan);
    plan.rings += plan.handoff * sizeof(void*) * 2;
    plan.negative_entries = routing::NegativeCache::kEntries;
    if (!config.lookup.table) {
        plan.cache_lines = dataplane.workers * cache_lines_of(config.lookup.cache_kb.value_or(0));
    }
    add_tables(config, plan);
    grow_control_pool(config, plan.control_mbufs, plan);
    if (!config.lookup.cache_kb) {
        size_caches(config, plan);
    }
    return plan;
}

std::uint32_t automatic_conversations(Config config) {
    // A reload may change held_max, and must not change the result.
    config.neighbours.held_max = NeighboursConfig{}.held_max;
    const std::uint64_t share =
        plan_memory(config).cache_budget * kConversationsPercent / 100 / config.dataplane.workers;
    const std::uint64_t most =
        std::min(kConversationsMax, kConversationsPerAgent * config.agents.agents_max);
    std::uint64_t entries = CapabilitiesConfig{}.conversations;
    while (2 * entries <= most && routing::FlowCache::planned_bytes(2 * entries) <= share) {
        entries *= 2;
    }
    return static_cast<std::uint32_t>(entries);
}

bool locks_memory(const Config& config) {
    return std::ranges::any_of(config.ports, [](const PortConfig& port) {
        const dataplane::DeviceString device(port.device);
        return !cards_of(port).empty() || device.name().starts_with("net_af_xdp");
    });
}

std::uint32_t MemoryPlan::total_mb() const noexcept {
    return hugepage_megabytes(total_bytes());
}

std::string MemoryPlan::to_text() const {
    return std::format(
        "{} MB (frame pool {} MB with {} mbufs for an MTU of {}, control pool {} MB, route table "
        "{} MB, its copy during a rekey {} MB, route caches {} MB, rings {} MB, reserve {} MB)",
        total_mb(),
        megabytes(frame_pool),
        frame_mbufs,
        mtu,
        megabytes(control_pool),
        megabytes(fib),
        megabytes(rekey),
        megabytes(route_caches),
        megabytes(rings),
        megabytes(reserve));
}

std::string summarize(const Config& config, const MemoryPlan& plan) {
    const std::uint64_t dpdk = eal_megabytes(config, plan);
    const bool has_shares = !plan.nodes.shares.empty();
    std::uint64_t mbufs = plan.control_mbufs + (has_shares ? 0 : plan.frame_mbufs);
    std::uint64_t pools = plan.control_pool + (has_shares ? 0 : plan.frame_pool);
    for (const auto& [node, share] : plan.nodes.shares) {
        mbufs += share.frame_mbufs;
        pools += share.frame_pool;
    }
    const std::uint64_t frames = megabytes(pools);
    const std::uint64_t tables = megabytes(plan.fib + plan.rekey + plan.route_caches);
    const std::uint64_t heap = megabytes(plan.heap);
    std::string text = "memory:\n";
    const auto row = [&text](const std::string& name, std::uint64_t size, const std::string& note) {
        text += std::format("  {:8}{:8} MB  {}\n", name, size, note);
    };
    row("frames",
        frames,
        std::to_string(mbufs) + " mbufs for an MTU of " + std::to_string(plan.mtu));
    row("tables", tables, "routes and route caches");
    row("other", dpdk - std::min(dpdk, frames + tables), "rings and reserve of DPDK");
    row("heap", heap, "with " + std::to_string(config.agents.agents_max) + " agents (agents_max)");
    row("total",
        dpdk + heap,
        config.eal.hugepages ? "of it " + std::to_string(dpdk) + " MB in hugepages"
                             : "without hugepages");
    text += has_shares ? "hugepages by NUMA node:\n" : "";
    for (const auto& [node, share] : plan.nodes.shares) {
        row("node " + std::to_string(node), share.megabytes, share.to_text());
    }
    return text;
}

std::expected<void, std::string> check_plan(const Config& config, const MemoryPlan& plan) {
    const std::uint64_t least = plan.mbufs_min();
    if (plan.frame_mbufs < least) {
        return std::unexpected(
            "[dataplane] mbufs = " + std::to_string(plan.frame_mbufs) +
            ": too few for the rings and queues configured; allowed: " + std::to_string(least) +
            " or more, or 0 (computed: " + std::to_string(plan.mbufs_needed) + ")");
    }
    if (config.eal.memory_mb != 0 && config.eal.memory_mb < plan.total_mb()) {
        return std::unexpected("[eal] memory_mb = " + std::to_string(config.eal.memory_mb) +
                               ": too little; needed: " + plan.to_text() + ", or 0 (computed)");
    }
    return {};
}

}  // namespace posthaste::controlplane
