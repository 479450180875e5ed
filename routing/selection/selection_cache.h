// SPDX-License-Identifier: BSD-3-Clause
// SelectionCache: the SelectionTables of the provider sets that get requests, within a memory
// budget. Workers ask for tables and read them; the control thread builds and withdraws them.
// README.md explains why a table is never stale.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "routing/base/intrusive_list.h"
#include "routing/base/qsbr_domain.h"
#include "routing/capability/provider_sets.h"
#include "routing/selection/selection_table.h"

namespace posthaste::routing {

struct SelectionCounts {
    std::uint64_t built = 0;
    std::uint64_t invalidated = 0;  // the set or one of its routes changed
    std::uint64_t evicted = 0;      // for another table
};

class SelectionCache {
  public:
    // A full cache replaces its tables slowly, since workers never stop asking for the others.
    static constexpr std::uint64_t kEvictionIntervalMs = 10;

    // The tables for one kind of selection, by set number. Valid until the next quiescent state.
    class View {
      public:
        // Without tables.
        View() = default;

        explicit View(std::span<const std::atomic<SelectionTable>> tables) noexcept
            : tables_(tables) {}

        [[nodiscard]] SelectionTable find(std::uint32_t set) const noexcept {
            return set < tables_.size() ? tables_[set].load(std::memory_order_acquire)
                                        : SelectionTable{};
        }

      private:
        std::span<const std::atomic<SelectionTable>> tables_;
    };

    // All arguments must outlive the cache, and all readers must be offline when it is destroyed.
    SelectionCache(ProviderSets& sets, Fib& fib, QsbrDomain& qsbr, std::size_t budget_bytes);
    ~SelectionCache();
    SelectionCache(const SelectionCache&) = delete;
    SelectionCache& operator=(const SelectionCache&) = delete;

    // --- any lcore ---
    [[nodiscard]] View view(bool prefers_local) const noexcept {
        return View(tables_[prefers_local ? 1 : 0]);
    }

    // Asks for a table. The request is lost if another one waits in its place, so workers write to
    // shared memory no more often than the control thread takes requests.
    void request(std::uint32_t set, bool prefers_local) const noexcept {
        std::atomic<std::uint32_t>& place = requests_[set % kRequestsMax];
        if (place.load(std::memory_order_relaxed) == 0) {
            place.store(key_of(set, prefers_local), std::memory_order_relaxed);
        }
    }

    // --- control thread ---
    // Frees and builds a few tables. Does nothing if it has already run in this millisecond.
    void turn(std::uint64_t now_ms);

    [[nodiscard]] std::size_t table_count() const noexcept { return published_.size(); }

    // Counts towards the budget. Includes the tables that wait for their grace period.
    [[nodiscard]] std::size_t table_bytes() const noexcept { return bytes_; }

    [[nodiscard]] const SelectionCounts& counts() const noexcept { return counts_; }

  private:
    static constexpr std::uint32_t kRequestsMax = 64;

    struct Block;
    using Blocks = std::list<Block>;

    // A table holds a copy of a Fib entry.
    struct Dependency {
        ListPlace<Dependency> place;
        std::uint32_t entry = 0;
        std::uint32_t key = 0;  // of the table
    };

    using Dependencies = IntrusiveList<Dependency, &Dependency::place>;

    struct Block {
        std::unique_ptr<RingCell[]> memory;
        std::vector<Dependency> dependencies;
        std::size_t bytes = 0;
        std::uint32_t key = 0;
        bool serves_both = false;  // kinds of selection, since all providers are local, or none
        std::uint64_t token = 0;   // of its grace period
    };

    [[nodiscard]] static std::uint32_t key_of(std::uint32_t set, bool prefers_local) noexcept {
        return 2 * set + (prefers_local ? 1 : 0);
    }

    [[nodiscard]] Dependencies& dependents_near(std::uint32_t entry) noexcept;
    // Returns the size of the new table. 0: none is needed or possible; nullopt: the cache is full.
    [[nodiscard]] std::optional<std::size_t> build(std::uint32_t key);
    void evict(std::uint64_t now_ms);
    void publish(const Block& block, SelectionTable table) noexcept;
    // False: there is no such table.
    bool withdraw(std::uint32_t key);
    void invalidate_set(std::uint32_t set);
    void invalidate_route(std::uint32_t entry);
    void reclaim();

    std::array<std::vector<std::atomic<SelectionTable>>, 2> tables_;
    alignas(64) mutable std::array<std::atomic<std::uint32_t>, kRequestsMax> requests_{};  // keys

    ProviderSets& sets_;
    Fib& fib_;
    QsbrDomain& qsbr_;
    std::size_t budget_bytes_;
    std::size_t bytes_ = 0;
    Blocks published_;  // oldest first
    Blocks withdrawn_;
    std::map<std::uint32_t, Blocks::iterator> by_key_;  // a tree grows without a pause
    std::vector<Dependencies> by_entry_;                // hash buckets
    std::uint32_t next_request_ = 0;
    std::uint64_t next_turn_ms_ = 0;
    std::uint64_t next_eviction_ms_ = 0;
    SelectionCounts counts_;
};

}  // namespace posthaste::routing
