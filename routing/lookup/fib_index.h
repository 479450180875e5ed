// SPDX-License-Identifier: BSD-3-Clause
// FibIndex: maps an agent id to its Fib entry, under one hash key. The Fib owns it, and fills a
// second one when the key changes.
//
// rte_hash (RW_CONCURRENCY_LF) holds all ids. The RouteTable in front of it answers most lookups
// from one cache line; the few ids that do not fit there are looked up in rte_hash. The version
// counters of the route caches are here, too. One writer (control thread), lock-free readers
// (lcores).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "routing/base/agent_id.h"
#include "routing/base/qsbr_domain.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/route_table.h"
#include "routing/lookup/version_stripes.h"

struct rte_hash;

namespace posthaste::routing {

struct FibEntry;

struct FibIndexOptions {
    std::string name;
    std::uint32_t capacity = 0;
    std::uint32_t stripes = 2;  // a power of two
    bool table = true;          // false: rte_hash answers all lookups
    int socket = -1;
    std::uint64_t version = 0;  // unique among the indexes of this Fib
    KeyHash::Key key;
};

class FibIndex {
  public:
    // Null if memory is short; rte_errno gives the reason. `entries` is the Fib's array.
    [[nodiscard]] static std::unique_ptr<FibIndex> create(const FibIndexOptions& options,
                                                          const FibEntry* entries,
                                                          QsbrDomain& qsbr);
    ~FibIndex();
    FibIndex(const FibIndex&) = delete;
    FibIndex& operator=(const FibIndex&) = delete;

    // --- control thread ---
    // Adds the entry, or replaces it atomically if the agent is `known`. `entry` is an element of
    // the array, complete and not yet visible. `hash` is the agent's hash by key_hash(). Returns
    // false, with nothing changed, if rte_hash is full.
    [[nodiscard]] bool put(const FibEntry& entry, std::uint64_t hash, bool known);
    // Prefetches the memory that find() and put() will read for these agents.
    void prefetch_puts(std::span<const AgentId* const> agents) const noexcept;
    // The agent must be in the index.
    void remove(const AgentId& agent);
    void reclaim();
    [[nodiscard]] const FibEntry* find(const AgentId& agent) const noexcept;
    // The same, if the id's hash by key_hash() is known.
    [[nodiscard]] const FibEntry* find(const AgentId& agent, std::uint64_t hash) const noexcept;
    // Ids that did not fit into the RouteTable. Many of them mean that somebody knows the key.
    [[nodiscard]] std::uint32_t spilled_count() const noexcept;
    [[nodiscard]] double spilled_by_chance() const noexcept;
    [[nodiscard]] static std::size_t planned_heap_bytes(std::uint32_t capacity,
                                                        std::uint32_t stripes,
                                                        bool table) noexcept;

    // --- readers, within one quiescent period ---
    // numbers[i]: index of the entry in the array plus 1, or 0 if the id is unknown. hops[i]: the
    // next hop, or NextHop::not_inlined(); `hops` may be null. Other parameters as in
    // RouteTable::lookup().
    void lookup(std::span<const AgentId* const> agents,
                std::uint64_t* hashes,
                RouteTable::Hashes are,
                std::uint32_t* numbers,
                NextHop* hops) const noexcept;
    // Looks up one agent whose hash is known.
    [[nodiscard]] std::uint32_t lookup_one(const AgentId& agent, std::uint64_t hash) const noexcept;

    // Prefetches the first line that a lookup with this hash will read.
    void prefetch(std::uint64_t hash) const noexcept {
        if (table_ != nullptr) {
            table_->prefetch(hash);
        }
    }

    // Like lookup(), but uses rte_hash only.
    void lookup_authority(std::span<const AgentId* const> agents,
                          std::uint64_t* hashes,
                          RouteTable::Hashes are,
                          std::uint32_t* numbers) const noexcept;

    // Null: rte_hash answers all lookups.
    [[nodiscard]] const RouteTable* table() const noexcept { return table_.get(); }

    // Whether table() is meant to hold every route.
    [[nodiscard]] bool caches_all() const noexcept { return table_ != nullptr; }

    [[nodiscard]] const KeyHash& key_hash() const noexcept { return key_hash_; }

    [[nodiscard]] const VersionStripes& stripes() const noexcept { return *stripes_; }

    [[nodiscard]] std::uint64_t version() const noexcept { return index_version_; }

  private:
    FibIndex(const FibIndexOptions& options, const FibEntry* entries);
    [[nodiscard]] bool add_hash(const FibIndexOptions& options, QsbrDomain& qsbr);
    [[nodiscard]] std::uint32_t number_of(const FibEntry* entry) const noexcept;

    KeyHash key_hash_;
    const FibEntry* entries_;
    std::uint64_t index_version_;
    rte_hash* hash_ = nullptr;
    std::unique_ptr<RouteTable> table_;  // may be null
    std::atomic<std::uint32_t>* versions_ = nullptr;
    std::unique_ptr<VersionStripes> stripes_;
};

}  // namespace posthaste::routing
