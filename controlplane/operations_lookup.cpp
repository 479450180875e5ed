// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about lookups and memory.
#include <rte_cycles.h>
#include <rte_mempool.h>

#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/memory/process_memory.h"
#include "controlplane/operations.h"
#include "controlplane/process/eal.h"
#include "controlplane/routes/lookup_report.h"
#include "dataplane/ports/pool.h"
#include "routing/base/malloc_bytes.h"
#include "routing/memory_estimate.h"

namespace posthaste::controlplane {

namespace {

// Planned and actual size. The error is in percent of the plan, or null if one of them is
// unknown.
Json table_row(const char* name, const Json& planned, const Json& taken) {
    Json error = nullptr;
    if (planned.is_number() && taken.is_number() && taken.get<std::uint64_t>() > 0) {
        const auto truth = taken.get<double>();
        error = static_cast<double>(
                    static_cast<std::int64_t>((planned.get<double>() - truth) / truth * 1'000)) /
                10;
    }
    return {
        {"table", name}, {"planned_bytes", planned}, {"bytes", taken}, {"error_percent", error}};
}

Json with_use(Json row, std::uint64_t used, std::uint64_t capacity) {
    row["used"] = used;
    row["capacity"] = capacity;
    return row;
}

Json pool_row(const char* name,
              const rte_mempool* pool,
              std::uint64_t planned,
              std::uint64_t taken) {
    Json row = table_row(name, planned, taken);
    const std::uint32_t in_use = dataplane::pool_in_use(pool);
    return {{"pool", name},
            {"planned_bytes", planned},
            {"bytes", taken},
            {"error_percent", row["error_percent"]},
            {"size", pool->size},
            {"in_use", in_use},
            {"available", pool->size - in_use}};
}

// The rings of one kind, summed over all workers.
template <typename Ring>
Json ring_row(const Router& router, const char* name, Ring ring) {
    std::uint64_t used = 0;
    std::uint64_t capacity = 0;
    for (const auto& worker : router.workers) {
        used += ring(*worker).size();
        capacity += ring(*worker).capacity();
    }
    return {{"ring", name}, {"used", used}, {"capacity", capacity}};
}

Json ring_rows(const Router& router) {
    using dataplane::PuntClass;
    using dataplane::Worker;
    Json rows = Json::array();
    constexpr std::array<std::pair<const char*, PuntClass>, 5> punts = {{
        {"punted path replies", PuntClass::path_reply},
        {"punted to neighbours", PuntClass::neighbour},
        {"punted registrations", PuntClass::registration},
        {"punted to be held", PuntClass::hold},
        {"punted capabilities", PuntClass::capability},
    }};
    static_assert(punts.size() == dataplane::kPuntClassCount);
    for (const auto& [name, of] : punts) {
        rows.push_back(ring_row(
            router, name, [of = of](Worker & w) -> auto& { return w.punts(of); }));
    }
    rows.push_back(ring_row(
        router, "injected", [](Worker & w) -> auto& { return w.inject(); }));
    rows.push_back(ring_row(
        router, "wanted agents", [](Worker & w) -> auto& { return w.discovery_ring(); }));
    rows.push_back(ring_row(
        router, "route uses", [](Worker & w) -> auto& { return w.sample_ring(); }));
    rows.push_back(ring_row(
        router, "expected agents", [](Worker & w) -> auto& { return w.warm_up_ring(); }));
    return rows;
}

// The average size of capabilities and names of the agents, from a sample.
routing::AgentShape shape_of(const routing::Rib& rib) {
    constexpr std::size_t kLookedAt = 1'000;
    const std::size_t records = std::max<std::size_t>(rib.agents().size() + rib.routes().size(), 1);
    std::size_t bytes = 0;
    std::size_t count = 0;
    for (auto at = rib.agents().begin(); at != rib.agents().end() && count < kLookedAt; ++at) {
        bytes += at->second.registration.name.size();
        ++count;
    }
    return {.name_bytes = bytes / std::max<std::size_t>(count, 1),
            .capabilities = (rib.offers_held() - rib.offers_claimed() + records / 2) / records};
}

Json conversations_row(const Router& router) {
    std::uint64_t bytes = 0;
    std::uint64_t held = 0;
    std::uint64_t room = 0;
    for (const auto& worker : router.workers) {
        bytes += worker->conversation_bytes();
        held += worker->counters().capability.held.read();
        room += worker->conversations_max();
    }
    return with_use(table_row("conversations", router.plan.conversations, bytes), held, room);
}

Json table_rows(const Router& router, const gossip::claims::ClaimTable* claims) {
    const MemoryPlan& plan = router.plan;
    const auto local = static_cast<std::uint32_t>(router.rib.agents().size());
    const auto remote = static_cast<std::uint32_t>(router.rib.routes().size());
    std::uint64_t caches = 0;
    std::uint64_t caches_on = 0;
    for (const auto& worker : router.workers) {
        caches += worker->cache_bytes() != 0 ? 1 : 0;
        caches_on += worker->lookups().cache_on.read();
    }
    // With few agents their memory cannot be told from the rest of the heap.
    constexpr std::uint64_t kSeen = 8 * 1024 * 1024;
    const std::uint64_t records = routing::estimate_rib(local, remote, shape_of(router.rib));
    const std::uint64_t heap = heap_memory().allocated;
    const std::uint64_t sets = router.capabilities->sets().memory_bytes();
    const std::uint64_t patterns = router.patterns->directory().table().bytes();
    const routing::PolicySet* const policies = router.policies.current().get();
    // One scratch space for each worker and one for operators.
    const std::uint64_t rules =
        policies == nullptr
            ? 0
            : policies->database_bytes() + (router.workers.size() + 1) * policies->scratch_bytes();
    const std::uint64_t claimed = claims == nullptr ? 0 : claims->bytes();
    const std::uint64_t before = router.taken.heap + router.capabilities->sets().allocated_bytes() +
                                 routing::malloc_bytes(router.router_table->file_routes_bytes()) +
                                 patterns + rules + claimed;
    const std::uint64_t grown = heap > before ? heap - before : 0;
    Json rows = Json::array();
    rows.push_back(with_use(
        table_row("fib", plan.fib, router.taken.fib), router.fib->count(), router.fib->capacity()));
    rows.push_back(with_use(
        table_row("second index", plan.rekey, nullptr), router.fib->rekeying() ? 1 : 0, 1));
    rows.push_back(with_use(table_row("route caches", plan.route_caches, router.taken.route_caches),
                            caches_on,
                            caches));
    rows.push_back(
        with_use(table_row("records", records, records >= kSeen ? Json(grown) : Json(nullptr)),
                 router.rib.route_count(),
                 router.config.agents.agents_max));
    rows.push_back(with_use(table_row("providers",
                                      router.capabilities->sets().planned_bytes(),
                                      sets == 0 ? Json(nullptr) : Json(sets)),
                            router.rib.offers_held(),
                            router.config.capabilities.providers_max));
    rows.push_back(with_use(table_row("capability names", nullptr, nullptr),
                            router.rib.names_held(),
                            router.config.capabilities.names_max));
    rows.push_back(conversations_row(router));
    rows.push_back(with_use(table_row("patterns", nullptr, patterns),
                            router.rib.patterns_held(),
                            router.config.capabilities.patterns_max));
    rows.push_back(with_use(table_row("policy rules", nullptr, rules),
                            policies == nullptr ? 0 : policies->rule_count(),
                            routing::kPolicyRulesMax));
    rows.push_back(with_use(table_row("neighbours", nullptr, nullptr),
                            router.neighbours->count(),
                            router.config.neighbours.neighbours_max));
    rows.push_back(with_use(table_row("held frames", nullptr, nullptr),
                            router.neighbours->held_count(),
                            router.config.neighbours.held_max));
    if (claims != nullptr) {
        constexpr std::uint64_t kChunk = gossip::claims::Chunked<gossip::claims::Slot>::kChunk;
        const std::uint64_t chunks = (claims->used() + kChunk - 1) / kChunk;
        rows.push_back(with_use(table_row("claims", chunks * kChunk * kClaimBytes, claims->bytes()),
                                claims->used(),
                                claims->slots_max()));
    }
    return rows;
}

// What the agents of each edge port have taken of the tables that ports share.
Json share_rows(const Router& router) {
    Json rows = Json::array();
    for (std::size_t i = 0; i < router.config.ports.size(); ++i) {
        if (router.config.ports[i].role != dataplane::Role::edge) {
            continue;
        }
        const auto port = static_cast<std::uint16_t>(i);
        for (std::size_t table = 0; table < routing::kSharedTables; ++table) {
            const auto shared = static_cast<routing::Shared>(table);
            rows.push_back({{"port", router.config.ports[i].name},
                            {"table", routing::name_of(shared)},
                            {"used", router.rib.taken_by_port(shared, port)},
                            {"room", router.rib.room_for_port(shared, port)}});
        }
    }
    return rows;
}

}  // namespace

Outcome Operations::show_memory() {
    const EalMemory eal = eal_memory();
    const HeapMemory heap = heap_memory();
    Json pools = Json::array();
    pools.push_back(pool_row(
        "frames", router_.frame_pool.get(), router_.plan.frame_pool, router_.taken.frame_pool));
    pools.push_back(pool_row("control",
                             router_.control_pool.get(),
                             router_.plan.control_pool,
                             router_.taken.control_pool));
    return Json{
        {"routes",
         {{"used", router_.fib_writer->agents()},
          {"capacity", router_.config.agents.agents_max},
          {"full", router_.table_alarm.raised()},
          {"times_full", router_.table_alarm.times()},
          {"retired", router_.fib->retired_count()},
          {"retired_max", router_.fib->slack_count()},
          {"spilled", router_.fib->index().spilled_count()},
          {"rekeying", router_.fib->rekeying()}}},
        {"tables", table_rows(router_, cluster_ ? &cluster_->commands().claims() : nullptr)},
        {"shares", share_rows(router_)},
        {"pools", pools},
        {"rings", ring_rows(router_)},
        {"process",
         {{"resident_bytes", resident_bytes()},
          {"eal_planned_bytes", router_.plan.total_bytes()},
          {"eal_bytes", eal.taken},
          {"eal_total_bytes", eal.total},
          {"hugepages", router_.config.eal.hugepages},
          {"heap_planned_bytes", router_.plan.heap},
          {"heap_allocated_bytes", heap.allocated},
          {"heap_resident_bytes", heap.resident},
          {"capability_share_bytes", 0}}}};
}

Outcome Operations::show_lookup() {
    const std::uint64_t hz = rte_get_tsc_hz();
    LookupSample all;
    Json rows = Json::array();
    for (const auto& worker : router_.workers) {
        const routing::LookupCounters& counters = worker->lookups();
        LookupSample sample;
        sample.add(counters);
        all.add(counters);
        const char* const cache = worker->cache_bytes() == 0      ? "none"
                                  : counters.cache_on.read() != 0 ? "on"
                                                                  : "off";
        Json row = {{"worker", worker->id()},
                    {"lcore", lcore_of_worker(worker->id())},
                    {"cache", cache},
                    {"cache_bytes", worker->cache_bytes()}};
        row.update(lookup_row(sample, hz));
        rows.push_back(std::move(row));
    }
    return Json{{"table", router_.config.lookup.table},
                {"stripes", router_.fib->index().stripes().count()},
                {"workers", std::move(rows)},
                {"all", lookup_row(all, hz)},
                {"outcomes", outcome_rows(all)},
                {"batches", batch_rows(all)}};
}

}  // namespace posthaste::controlplane
