// SPDX-License-Identifier: BSD-3-Clause
// Resolver: looks up agents for one lcore, in its route cache and in the Fib.
//
// Owned by its lcore. Memory is allocated in create() only. Results are valid until the lcore's
// next quiescent state. For each id the order is: a valid entry of the cache, then the Fib. The
// cache is used only while it makes lookups faster (CacheSwitch), and admits one
// id in kAdmitOne, since a cache that takes every id is slower than none.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>

#include "routing/base/agent_id.h"
#include "routing/lookup/cache_switch.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/route_cache.h"

namespace posthaste::routing {

struct ResolverOptions {
    std::uint32_t cache_lines = 0;  // 64 bytes each, a power of two; 0: no cache
    // How long the cache keeps an agent of normal stability. Stable agents are kept twice as long,
    // unstable ones half as long. 0: not cached.
    std::uint32_t local_ttl_ms = 60'000;
    std::uint32_t remote_ttl_ms = 30'000;
    bool cache_always = false;    // no trials; for tests and benchmarks
    bool authority_only = false;  // uses rte_hash only; for comparison
    // cycle counter to time lookups; null: the cache is always used
    std::uint64_t (*cycles)() noexcept = nullptr;
    int socket = -1;
};

enum class Outcome : std::uint8_t { hit, found, unknown };

class alignas(64) Resolver {
  public:
    static constexpr std::size_t kChunk = 256;      // ids processed at a time
    static constexpr std::uint32_t kAdmitOne = 16;  // power of two

    // Null if there is no memory for the cache. `fib` must outlive the resolver. Its stripes must
    // not be more than the cache's lines.
    [[nodiscard]] static std::unique_ptr<Resolver> create(const Fib& fib,
                                                          const ResolverOptions& options);
    ~Resolver();
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    // found[i]: the entry, valid until the next quiescent state, or null if unknown. Any number of
    // agents.
    void resolve(std::span<const AgentId* const> agents,
                 const FibEntry** found,
                 std::uint32_t now_ms) noexcept;
    // The same in two steps, so that memory is fetched while the next frames are parsed. Call
    // announce() any number of times: it computes the hashes and prefetches. Then call
    // resolve_announced() once for all these agents. It also returns their next hops. Where hops[i]
    // is not inlined, found[i] has been prefetched.
    void announce(std::span<const AgentId* const> agents, std::uint64_t* hashes) noexcept;
    void resolve_announced(std::span<const AgentId* const> agents,
                           std::uint64_t* hashes,
                           const FibEntry** found,
                           NextHop* hops,
                           std::uint32_t now_ms) noexcept;
    // Looks up one agent. `outcome` tells where the answer came from.
    [[nodiscard]] const FibEntry* resolve(const AgentId& agent,
                                          std::uint32_t now_ms,
                                          Outcome& outcome) noexcept;

    // Looks up one id, only to time it. Counts no lookup and adds nothing to the cache.
    [[nodiscard]] LookupAnswer classify(const AgentId& id, std::uint32_t now_ms) noexcept;

    // Counts ids that the fast path found. It reads the route table itself, never the cache.
    void count_cached(std::size_t ids) noexcept {
        counters_.lookups.add(ids);
        counters_.found.add(ids);
        counters_.batches.add(1);
        counters_.batch_sizes.add(ids);
    }

    // Looks up in rte_hash the ids that the route table lacks, and counts them. numbers[i]: the
    // number of the entry, which is prefetched, or 0.
    void ask_hash(const FibIndex& index,
                  std::span<const AgentId* const> ids,
                  const std::uint64_t* hashes,
                  std::uint32_t* numbers) noexcept;

    // Version of the index that the last resolve_announced() used.
    [[nodiscard]] std::uint64_t announced_version() const noexcept { return announced_version_; }

    // Call once per loop: expires cache entries.
    void turn(std::uint32_t now_ms) noexcept { cache_.age(now_ms); }

    // Puts existing agents into the cache, before frames for them arrive.
    void warm(std::span<const AgentId> agents, std::uint32_t now_ms) noexcept;

    // Any thread. Sets the TTLs of the options, for entries cached from now on.
    void set_ttls(std::uint32_t local_ms, std::uint32_t remote_ms) noexcept;

    // Any thread.
    [[nodiscard]] const LookupCounters& counters() const noexcept { return counters_; }

    // For this lcore: later stages add their own results here.
    [[nodiscard]] LookupCounters& counters() noexcept { return counters_; }

    // Lookups until CacheSwitch first decides, for a cache of this size.
    [[nodiscard]] static std::uint64_t lookups_to_decide(std::uint32_t cache_lines) noexcept;

    [[nodiscard]] std::size_t cache_bytes() const noexcept {
        return cache_.line_count() * sizeof(RouteCache::Line);
    }

  private:
    struct Batch;

    // Arguments of resolve() or resolve_announced().
    struct Call {
        std::span<const AgentId* const> agents;
        std::uint64_t* hashes;  // null: to be computed
        const FibEntry** found;
        NextHop* hops;  // null: not needed
    };

    Resolver(const Fib& fib, const ResolverOptions& options, std::span<RouteCache::Line> lines);
    // The Fib's current index. If it was replaced, the cache is cleared.
    [[nodiscard]] const FibIndex& current_index() noexcept;
    // Returns the number of ids found.
    [[nodiscard]] std::size_t ask_index(const FibIndex& index,
                                        std::span<const AgentId* const> agents,
                                        std::uint64_t* hashes,
                                        RouteTable::Hashes are,
                                        std::uint32_t* numbers,
                                        NextHop* hops) const noexcept;
    static void ask_entries(const Batch& batch, const Call& call) noexcept;
    void resolve_by(const FibIndex& index, const Call& call, std::uint32_t now_ms) noexcept;
    void by_fib(const FibIndex& index, Batch& batch) noexcept;
    void by_cache(const FibIndex& index, Batch& batch, std::uint32_t now_ms) noexcept;
    void probe(const FibIndex& index, Batch& batch, std::uint32_t now_ms) noexcept;
    void keep(const AgentId& agent,
              std::uint64_t hash,
              std::uint32_t number,
              std::uint32_t version,
              std::uint32_t now_ms) noexcept;
    [[nodiscard]] std::uint32_t ttl_of(const FibEntry& entry, std::uint32_t now_ms) const noexcept;
    void publish_cache_stats() noexcept;
    [[nodiscard]] std::uint32_t ask_one(const FibIndex& index,
                                        const AgentId& agent,
                                        std::uint64_t hash) const noexcept;
    [[nodiscard]] std::uint32_t resolve_one(const FibIndex& index,
                                            const AgentId& agent,
                                            std::uint32_t now_ms,
                                            bool cached,
                                            Outcome& outcome) noexcept;
    [[nodiscard]] bool admit() noexcept;

    [[nodiscard]] bool cached() const noexcept {
        return cache_.enabled() && (always() || switch_.with_cache());
    }

    [[nodiscard]] bool always() const noexcept {
        return options_.cache_always || options_.cycles == nullptr;
    }

    const Fib& fib_;
    const ResolverOptions options_;
    std::atomic<std::uint32_t> local_ttl_ms_;
    std::atomic<std::uint32_t> remote_ttl_ms_;
    std::span<RouteCache::Line> lines_;  // hugepages
    RouteCache cache_;
    CacheSwitch switch_;
    std::uint64_t index_version_ = 0;      // version of the index that filled the cache
    const FibIndex* announced_ = nullptr;  // index whose key the announced hashes use
    std::uint64_t announced_version_ = 0;
    std::uint64_t batches_ = 0;
    std::uint32_t admissions_ = 0;
    LookupCounters counters_;
};

}  // namespace posthaste::routing
