// SPDX-License-Identifier: BSD-3-Clause
// MemoryModule: compares the planned memory with what tables, pools and rings have taken, and logs
// when memory runs out. Control thread only.
#pragma once

#include <cstdint>
#include <map>

#include "controlplane/agents/capabilities.h"
#include "controlplane/agents/patterns.h"
#include "controlplane/cluster/cluster_commands.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/core/module.h"
#include "controlplane/core/pools.h"
#include "controlplane/core/tables.h"
#include "controlplane/core/workers.h"
#include "controlplane/memory/memory_guard.h"
#include "controlplane/memory/process_memory.h"
#include "controlplane/memory/table_alarm.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/policy/policies.h"
#include "controlplane/routes/rekeying.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::controlplane {

class MemoryModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const MemoryPlan& plan;
        const MemoryGuard& memory_guard;
        const Pools& pools;
        Tables& tables;
        const Workers& workers;
        const Neighbours& neighbours;
        const Policies& policies;
        const Rekeying& rekeying;
        const routing::FibWriter& fib_writer;
        const TableAlarm& table_alarm;  // of the route table
        const Capabilities& capabilities;
        const Patterns& patterns;
        const ClusterCommands* cluster;  // null: this router is in none
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::upkeep};

    // Make it when all tables exist and are still empty.
    explicit MemoryModule(const Parts& parts);

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void report(Json& snapshot) override;

    // {routes: {used, capacity, full: bool (new agents cannot register), times_full, retired:
    // entries that lcores may still read, retired_max, spilled: ids for which the table in front
    // of the hash had no room, rekeying: bool},
    //
    // tables: [{table, planned_bytes: number|null, bytes: number|null (not measured separately),
    // error_percent: of the plan, number|null, used, capacity}],
    //
    // shares: [{port, table, used: by agents of this edge port, room: what they may still take}],
    //
    // pools: [{pool, planned_bytes, bytes, error_percent, size, in_use, available}],
    //
    // rings: [{ring, used, capacity}], summed over all workers,
    //
    // process: {resident_bytes, eal_planned_bytes, eal_bytes: allocated from EAL's memory,
    // eal_total_bytes, hugepages: bool, heap_planned_bytes: with all agents registered,
    // heap_allocated_bytes, heap_resident_bytes: as jemalloc reports, capability_share_bytes:
    // memory of the flow caches}}
    //
    // The plan of table "records" assumes the names and capabilities of routing::AgentShape for
    // the agents and routes that exist. Its bytes are all that the control plane has allocated
    // since the start, and null while that is too little to measure. Table "providers" is the
    // index from which lcores choose. Small sets take more bytes for each provider than planned.
    // Table "neighbours" counts the next hops; hosts that are only learnt give way to them.
    [[nodiscard]] Outcome show_memory();

  private:
    void watch_memory();
    void watch_lists();

    Parts parts_;
    std::uint64_t empty_heap_;  // bytes of the control plane without agents
    // As last read. The heap cannot be read while Rekeying holds its lock.
    EalMemory eal_ = eal_memory();
    std::map<int, EalMemory> eal_by_node_ = eal_memory_by_node();
    TableAlarm lists_alarm_;
    bool memory_alarm_ = false;  // the log has reported that memory runs out
};

}  // namespace posthaste::controlplane
