// SPDX-License-Identifier: BSD-3-Clause
// FibIndex: maps an agent id to its Fib entry, under one hash key. The Fib owns it, and fills a
// second one when the key changes.
//
// rte_hash (RW_CONCURRENCY_LF) holds all ids. The RouteTable in front of it is its cache, and
// answers from one cache line. The ids that the table lacks are looked up in rte_hash, in bulk. One
// writer (control thread), lock-free readers (lcores).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "routing/base/agent_id.h"
#include "routing/base/qsbr_domain.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/route_table.h"

struct rte_hash;

namespace posthaste::routing {

struct FibEntry;

struct FibIndexOptions {
    std::string name;
    std::uint32_t capacity = 0;
    bool table = true;                          // the index has a full RouteTable
    const RouteTable* partial_table = nullptr;  // without one; the Fib owns and writes it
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
                                                        bool table) noexcept;

    // --- readers, within one quiescent period ---
    // numbers[i]: index of the entry in the array plus 1, or 0 if the id is unknown. hops[i]: the
    // next hop, or NextHop::not_inlined(); `hops` may be null. Other parameters as in
    // RouteTable::lookup().
    void lookup(std::span<const AgentId* const> agents,
                std::uint64_t* hashes,
                RouteTable::Hashes are,
                std::uint32_t* numbers,
                NextHop* hops) const noexcept {
        lookup_with(agents, hashes, are, numbers, hops, [this](auto... lacking) {
            lookup_authority(lacking...);
        });
    }

    // The same, but `ask` is called in the place of lookup_authority().
    template <typename Ask>
    void lookup_with(std::span<const AgentId* const> agents,
                     std::uint64_t* hashes,
                     RouteTable::Hashes are,
                     std::uint32_t* numbers,
                     NextHop* hops,
                     Ask ask) const noexcept;

    // Looks up one agent in the table only. RouteTable::kInOverflow: rte_hash must be asked.
    [[nodiscard]] std::uint32_t lookup_cached(const AgentId& agent,
                                              std::uint64_t hash) const noexcept;

    // Prefetches the first line that a lookup with this hash will read.
    void prefetch(std::uint64_t hash) const noexcept {
        if (table_ != nullptr) {
            table_->prefetch(hash);
        }
    }

    // Like lookup(), but uses rte_hash only. Prefetches the entries found, and returns their count.
    std::size_t lookup_authority(std::span<const AgentId* const> agents,
                                 const std::uint64_t* hashes,
                                 std::uint32_t* numbers) const noexcept;

    // Null: rte_hash answers all lookups.
    [[nodiscard]] const RouteTable* table() const noexcept { return table_; }

    // Whether table() is meant to hold every route.
    [[nodiscard]] bool caches_all() const noexcept { return full_table_ != nullptr; }

    // Whether table() is a partial table.
    [[nodiscard]] bool caches_some() const noexcept { return table_ != full_table_.get(); }

    [[nodiscard]] const KeyHash& key_hash() const noexcept { return key_hash_; }

    [[nodiscard]] std::uint64_t version() const noexcept { return index_version_; }

  private:
    FibIndex(const FibIndexOptions& options, const FibEntry* entries);
    [[nodiscard]] bool add_hash(const FibIndexOptions& options, QsbrDomain& qsbr);
    // Batch form of lookup_cached(). Returns how many results are RouteTable::kInOverflow.
    [[nodiscard]] std::size_t lookup_cached(std::span<const AgentId* const> agents,
                                            std::uint64_t* hashes,
                                            RouteTable::Hashes are,
                                            std::uint32_t* numbers,
                                            NextHop* hops) const noexcept;

    KeyHash key_hash_;
    const FibEntry* entries_;
    std::uint64_t index_version_;
    rte_hash* hash_ = nullptr;
    const RouteTable* table_;  // full, partial or null
    std::unique_ptr<RouteTable> full_table_;
};

template <typename Ask>
void FibIndex::lookup_with(std::span<const AgentId* const> agents,
                           std::uint64_t* hashes,
                           RouteTable::Hashes are,
                           std::uint32_t* numbers,
                           NextHop* hops,
                           Ask ask) const noexcept {
    constexpr std::size_t kLackingMax = 126;  // two bulks of rte_hash
    std::size_t lacking = lookup_cached(agents, hashes, are, numbers, hops);
    for (std::size_t next = 0; lacking > 0;) {
        std::array<const AgentId*, kLackingMax> ids;
        std::array<std::uint64_t, kLackingMax> their_hashes;
        std::array<std::uint32_t*, kLackingMax> results;
        std::array<std::uint32_t, kLackingMax> answers;
        std::size_t count = 0;
        do {
            ids[count] = agents[next];
            their_hashes[count] = hashes[next];
            results[count] = numbers + next;
            count += numbers[next++] == RouteTable::kInOverflow ? 1 : 0;
        } while (count < kLackingMax && count < lacking);
        ask(std::span(ids).first(count), their_hashes.data(), answers.data());
        for (std::size_t i = 0; i < count; ++i) {
            *results[i] = answers[i];
        }
        lacking -= count;
    }
}

}  // namespace posthaste::routing
