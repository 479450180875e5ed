// SPDX-License-Identifier: BSD-3-Clause
// Resolver: looks up ids for one lcore, first in the route table and then in rte_hash. It counts
// the lookups, and keeps a sample of the ids that a partial table lacked.
//
// Owned by its lcore. Results are valid until the lcore's next quiescent state.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <utility>

#include "routing/base/agent_id.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/lookup_counters.h"

namespace posthaste::routing {

class alignas(64) Resolver {
  public:
    static constexpr std::size_t kChunk = 256;  // ids processed at a time
    static constexpr std::size_t kMissesMax = 96;

    // `fib` must outlive the resolver.
    explicit Resolver(const Fib& fib) noexcept : fib_(fib) {}

    // found[i]: the entry, or null if the agent is unknown. Any number of agents.
    void resolve(std::span<const AgentId* const> agents, const FibEntry** found) noexcept;
    // The same in two steps, so that memory is fetched while the next frames are parsed. Call
    // announce() any number of times: it computes the hashes and prefetches. Then call
    // resolve_announced() once for all these agents. It also returns their next hops. Where hops[i]
    // is not inlined, found[i] has been prefetched.
    void announce(std::span<const AgentId* const> agents, std::uint64_t* hashes) noexcept;
    void resolve_announced(std::span<const AgentId* const> agents,
                           std::uint64_t* hashes,
                           const FibEntry** found,
                           NextHop* hops) noexcept;
    // Looks up one agent.
    [[nodiscard]] const FibEntry* resolve(const AgentId& agent) noexcept;

    // For the fast path, which reads the route table itself. Looks up in rte_hash the ids that the
    // table lacks. numbers[i]: the number of the entry, which is prefetched, or 0.
    void ask_hash(const FibIndex& index,
                  std::span<const AgentId* const> ids,
                  const std::uint64_t* hashes,
                  std::uint32_t* numbers) noexcept;

    // Counts the ids that were found in the route table, and ends a batch. The batch includes the
    // ids of ask_hash() since the last call.
    void count_cached(std::size_t ids) noexcept {
        counters_.lookups.add(ids);
        counters_.hit_positive.add(ids);
        counters_.batches.add(1);
        counters_.batch_sizes.add(ids + std::exchange(uncached_, 0));
    }

    // The first ids since the last call that rte_hash had and a partial table lacked. Valid until
    // the next lookup.
    [[nodiscard]] std::span<const AgentId> take_misses() noexcept {
        return std::span(misses_).first(std::exchange(miss_count_, 0));
    }

    // Version of the index that the last resolve_announced() used.
    [[nodiscard]] std::uint64_t announced_version() const noexcept { return announced_version_; }

    // Any thread.
    [[nodiscard]] const LookupCounters& counters() const noexcept { return counters_; }

    // For this lcore: later stages add their own results here.
    [[nodiscard]] LookupCounters& counters() noexcept { return counters_; }

  private:
    // `hashes` null: they are computed. `hops` null: they are not needed.
    void resolve_by(const FibIndex& index,
                    std::span<const AgentId* const> agents,
                    std::uint64_t* hashes,
                    const FibEntry** found,
                    NextHop* hops) noexcept;
    void count_uncached(std::size_t found, std::size_t unknown) noexcept;

    const Fib& fib_;
    const FibIndex* announced_ = nullptr;  // index whose key the announced hashes use
    std::uint64_t announced_version_ = 0;
    std::size_t uncached_ = 0;  // ids of the current batch
    std::size_t miss_count_ = 0;
    LookupCounters counters_;
    std::array<AgentId, kMissesMax> misses_;
};

}  // namespace posthaste::routing
