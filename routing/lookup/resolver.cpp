// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/resolver.h"

#include <rte_malloc.h>
#include <rte_prefetch.h>

#include <algorithm>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

// How many ids ahead cache lines are prefetched.
constexpr std::size_t kCacheAhead = 32;

// Lookups of a trial per cache line. The first half of a trial can fill most places.
constexpr std::uint64_t kTrialPerLine = 2 * RouteCache::kSlots;

}  // namespace

// State of the ids of one chunk.
struct Resolver::Batch {
    std::span<const AgentId* const> agents;
    std::size_t first = 0;  // index of the chunk's first id in the call
    std::uint64_t* hash;
    RouteTable::Hashes are;
    std::array<std::uint32_t, kChunk> number;
    NextHop* hops = nullptr;  // null: not needed

    // Indexes of ids that the cache did not know, ascending.
    std::array<std::uint16_t, kChunk> missed;
    std::size_t missed_count = 0;
    std::array<std::uint32_t, kChunk> version;  // indexed like `missed`
};

std::unique_ptr<Resolver> Resolver::create(const Fib& fib, const ResolverOptions& options) {
    std::span<RouteCache::Line> lines;
    if (options.cache_lines != 0) {
        auto* const memory = static_cast<RouteCache::Line*>(
            rte_zmalloc_socket("route_cache",
                               sizeof(RouteCache::Line) * options.cache_lines,
                               alignof(RouteCache::Line),
                               options.socket));
        if (memory == nullptr) {
            return nullptr;
        }
        lines = {memory, options.cache_lines};
    }
    return std::unique_ptr<Resolver>(new Resolver(fib, options, lines));
}

Resolver::Resolver(const Fib& fib,
                   const ResolverOptions& options,
                   std::span<RouteCache::Line> lines)
    : fib_(fib),
      options_(options),
      local_ttl_ms_(options.local_ttl_ms),
      remote_ttl_ms_(options.remote_ttl_ms),
      lines_(lines),
      cache_(lines),
      switch_(kTrialPerLine * lines.size()) {
    CHECK(lines.empty() || fib.index().stripes().count() <= lines.size());
}

std::uint64_t Resolver::lookups_to_decide(std::uint32_t cache_lines) noexcept {
    return CacheSwitch::lookups_to_decide(kTrialPerLine * cache_lines);
}

Resolver::~Resolver() {
    rte_free(lines_.data());
}

void Resolver::set_ttls(std::uint32_t local_ms, std::uint32_t remote_ms) noexcept {
    local_ttl_ms_.store(local_ms, std::memory_order_relaxed);
    remote_ttl_ms_.store(remote_ms, std::memory_order_relaxed);
}

bool Resolver::admit() noexcept {
    return options_.cache_always || switch_.filling() || (++admissions_ & (kAdmitOne - 1)) == 0;
}

std::uint32_t Resolver::ttl_of(const FibEntry& entry, std::uint32_t now_ms) const noexcept {
    const bool local = entry.kind == RouteKind::local;
    std::uint32_t ttl = (local ? local_ttl_ms_ : remote_ttl_ms_).load(std::memory_order_relaxed);
    switch (entry.stability) {
        case Stability::normal:
            break;
        case Stability::stable:
            ttl = std::min(ttl, RouteCache::kTtlMaxMs) * 2;
            break;
        case Stability::unstable:
            ttl /= 2;
            break;
    }
    if (entry.fresh_until_ms != 0) {
        ttl = entry.fresh(now_ms) ? std::min(ttl, entry.fresh_until_ms - now_ms) : 0;
    }
    return ttl;
}

void Resolver::keep(const AgentId& agent,
                    std::uint64_t hash,
                    std::uint32_t number,
                    std::uint32_t version,
                    std::uint32_t now_ms) noexcept {
    if (number != 0) {
        cache_.insert(agent, hash, number, version, now_ms, ttl_of(*fib_.entry(number), now_ms));
    }
}

std::size_t Resolver::ask_index(const FibIndex& index,
                                std::span<const AgentId* const> agents,
                                std::uint64_t* hashes,
                                RouteTable::Hashes are,
                                std::uint32_t* numbers,
                                NextHop* hops) const noexcept {
    if (options_.authority_only) {
        index.lookup_authority(agents, hashes, are, numbers);
        if (hops != nullptr) {
            std::fill_n(hops, agents.size(), NextHop::not_inlined());
        }
    } else {
        index.lookup(agents, hashes, are, numbers, hops);
    }
    std::uint32_t found = 0;  // as wide as the numbers, so that the loop is vectorised
    for (std::size_t i = 0; i < agents.size(); ++i) {
        found += numbers[i] != 0 ? 1 : 0;
    }
    return found;
}

void Resolver::ask_hash(const FibIndex& index,
                        std::span<const AgentId* const> ids,
                        const std::uint64_t* hashes,
                        std::uint32_t* numbers) noexcept {
    index.lookup_authority(
        ids, const_cast<std::uint64_t*>(hashes), RouteTable::Hashes::given, numbers);
    std::size_t found = 0;
    for (std::size_t i = 0; i < ids.size(); ++i) {
        if (numbers[i] != 0) {
            rte_prefetch0(fib_.entry(numbers[i]));
            ++found;
        }
    }
    counters_.lookups.add(ids.size());
    counters_.found.add(found);
    counters_.unknown.add(ids.size() - found);
}

void Resolver::by_fib(const FibIndex& index, Batch& batch) noexcept {
    const std::size_t found =
        ask_index(index, batch.agents, batch.hash, batch.are, batch.number.data(), batch.hops);
    counters_.found.add(found);
    counters_.unknown.add(batch.agents.size() - found);
}

// Looks the ids up in the cache. Those it does not know go into `missed`, with the versions of
// their stripes, which are read before the Fib.
void Resolver::probe(const FibIndex& index, Batch& batch, std::uint32_t now_ms) noexcept {
    const VersionStripes& stripes = index.stripes();
    const std::size_t count = batch.agents.size();
    if (batch.are == RouteTable::Hashes::wanted) {
        index.key_hash().hash_bulk(batch.agents, batch.hash);
    }
    for (std::size_t i = 0; i < count + kCacheAhead; ++i) {
        if (i < count) {
            cache_.prefetch(batch.hash[i]);
            rte_prefetch0(stripes.address(batch.hash[i]));
        }
        if (i < kCacheAhead) {
            continue;
        }
        const std::size_t at = i - kCacheAhead;
        const std::uint32_t version = stripes.read(batch.hash[at]);
        batch.number[at] = cache_.find(*batch.agents[at], batch.hash[at], version, now_ms);
        batch.missed[batch.missed_count] = static_cast<std::uint16_t>(at);
        batch.version[batch.missed_count] = version;
        batch.missed_count += batch.number[at] == RouteCache::kMiss ? 1 : 0;
    }
}

// Cache entries have no next hops: a cache in front of the route table would be slower even with
// them (see README.md). Results from the route table have theirs.
void Resolver::by_cache(const FibIndex& index, Batch& batch, std::uint32_t now_ms) noexcept {
    probe(index, batch, now_ms);
    if (batch.hops != nullptr) {
        std::fill_n(batch.hops, batch.agents.size(), NextHop::not_inlined());
    }
    counters_.hit_positive.add(batch.agents.size() - batch.missed_count);
    if (batch.missed_count == 0) {
        return;
    }
    std::array<const AgentId*, kChunk> agents;
    std::array<std::uint64_t, kChunk> hashes;
    std::array<std::uint32_t, kChunk> numbers;
    std::array<NextHop, kChunk> hops;
    for (std::size_t i = 0; i < batch.missed_count; ++i) {
        agents[i] = batch.agents[batch.missed[i]];
        hashes[i] = batch.hash[batch.missed[i]];
    }
    const std::span wanted(agents.data(), batch.missed_count);
    const std::size_t found = ask_index(index,
                                        wanted,
                                        hashes.data(),
                                        RouteTable::Hashes::given,
                                        numbers.data(),
                                        batch.hops != nullptr ? hops.data() : nullptr);
    for (std::size_t i = 0; i < batch.missed_count; ++i) {
        batch.number[batch.missed[i]] = numbers[i];
        if (batch.hops != nullptr) {
            batch.hops[batch.missed[i]] = hops[i];
        }
        if (admit()) {
            keep(*agents[i], hashes[i], numbers[i], batch.version[i], now_ms);
        }
    }
    counters_.found.add(found);
    counters_.unknown.add(batch.missed_count - found);
}

const FibIndex& Resolver::current_index() noexcept {
    const FibIndex& index = fib_.index();
    if (index.version() != index_version_) [[unlikely]] {
        cache_.clear();  // its lines are placed by the hashes of the old key
        index_version_ = index.version();
    }
    return index;
}

void Resolver::announce(std::span<const AgentId* const> agents, std::uint64_t* hashes) noexcept {
    if (announced_ == nullptr) {
        announced_ = &current_index();
    }
    announced_->key_hash().hash_bulk(agents, hashes);
    if (cached()) {
        for (std::size_t i = 0; i < agents.size(); ++i) {
            cache_.prefetch(hashes[i]);
            rte_prefetch0(announced_->stripes().address(hashes[i]));
        }
    } else if (!options_.authority_only) {
        for (std::size_t i = 0; i < agents.size(); ++i) {
            announced_->prefetch(hashes[i]);
        }
    }
}

void Resolver::resolve_announced(std::span<const AgentId* const> agents,
                                 std::uint64_t* hashes,
                                 const FibEntry** found,
                                 NextHop* hops,
                                 std::uint32_t now_ms) noexcept {
    if (announced_ == nullptr) {
        return;
    }
    announced_version_ = announced_->version();
    resolve_by(*announced_, {agents, hashes, found, hops}, now_ms);
    announced_ = nullptr;
}

void Resolver::resolve(std::span<const AgentId* const> agents,
                       const FibEntry** found,
                       std::uint32_t now_ms) noexcept {
    resolve_by(current_index(), {agents, nullptr, found, nullptr}, now_ms);
}

void Resolver::ask_entries(const Batch& batch, const Call& call) noexcept {
    for (std::size_t i = 0; i < batch.agents.size(); ++i) {
        if (batch.hops[i].is_not_inlined() || batch.hops[i].is_host()) [[unlikely]] {
            rte_prefetch0(call.found[batch.first + i]);
        }
    }
}

void Resolver::resolve_by(const FibIndex& index, const Call& call, std::uint32_t now_ms) noexcept {
    const std::span<const AgentId* const> agents = call.agents;
    const bool by_copies = cached();
    const bool sampled = batches_ % kLatencySampling == 0;
    const bool trial = cache_.enabled() && switch_.timing();
    const bool timed = options_.cycles != nullptr && (trial || sampled) && !agents.empty();
    const std::uint64_t start = timed ? options_.cycles() : 0;
    std::array<std::uint64_t, kChunk> own_hashes;
    for (std::size_t first = 0; first < agents.size(); first += kChunk) {
        Batch batch;
        batch.agents = agents.subspan(first, std::min(kChunk, agents.size() - first));
        batch.first = first;
        const bool announced = call.hashes != nullptr;
        batch.hash = announced ? call.hashes + first : own_hashes.data();
        batch.are = announced ? RouteTable::Hashes::announced : RouteTable::Hashes::wanted;
        batch.hops = call.hops != nullptr ? call.hops + first : nullptr;
        if (by_copies) {
            by_cache(index, batch, now_ms);
        } else {
            by_fib(index, batch);
        }
        fib_.entries({batch.number.data(), batch.agents.size()}, call.found + first);
        if (call.hops != nullptr) {
            ask_entries(batch, call);
        }
    }
    counters_.lookups.add(agents.size());
    counters_.batches.add(1);
    counters_.batch_sizes.add(agents.size());
    if (timed) {
        const std::uint64_t cycles = options_.cycles() - start;
        switch_.observe(agents.size(), cycles);
        if (sampled) {
            counters_.batch_cycles.add(cycles * 16 / agents.size());
        }
    } else {
        switch_.pass(agents.size());
    }
    if (sampled) {
        publish_cache_stats();
    }
    ++batches_;
}

const FibEntry* Resolver::resolve(const AgentId& agent,
                                  std::uint32_t now_ms,
                                  Outcome& outcome) noexcept {
    const FibIndex& index = current_index();
    const std::uint32_t number = resolve_one(index, agent, now_ms, cached(), outcome);
    switch (outcome) {
        case Outcome::hit:
            counters_.hit_positive.add(1);
            break;
        case Outcome::found:
            counters_.found.add(1);
            break;
        case Outcome::unknown:
            counters_.unknown.add(1);
            break;
    }
    counters_.lookups.add(1);
    switch_.pass(1);
    return fib_.entry(number);
}

LookupAnswer Resolver::classify(const AgentId& id, std::uint32_t now_ms) noexcept {
    const FibIndex& index = current_index();
    const std::uint64_t hash = index.key_hash().hash(id);
    const std::uint32_t copy =
        cached() ? cache_.find(id, hash, index.stripes().read(hash), now_ms) : RouteCache::kMiss;
    const FibEntry* const entry =
        fib_.entry(copy != RouteCache::kMiss ? copy : ask_one(index, id, hash));
    if (entry == nullptr) {
        return LookupAnswer::unknown;
    }
    if (entry->kind == RouteKind::capability) {
        return LookupAnswer::capability;
    }
    if (copy != RouteCache::kMiss) {
        return LookupAnswer::cache;
    }
    return entry->kind == RouteKind::local ? LookupAnswer::local : LookupAnswer::remote;
}

std::uint32_t Resolver::ask_one(const FibIndex& index,
                                const AgentId& agent,
                                std::uint64_t hash) const noexcept {
    if (!options_.authority_only) [[likely]] {
        return index.lookup_one(agent, hash);
    }
    const AgentId* const one = &agent;
    std::uint32_t number = 0;
    index.lookup_authority(std::span(&one, 1), &hash, RouteTable::Hashes::given, &number);
    return number;
}

std::uint32_t Resolver::resolve_one(const FibIndex& index,
                                    const AgentId& agent,
                                    std::uint32_t now_ms,
                                    bool cached,
                                    Outcome& outcome) noexcept {
    const std::uint64_t hash = index.key_hash().hash(agent);
    std::uint32_t version = 0;
    if (cached) {
        version = index.stripes().read(hash);
        const std::uint32_t copy = cache_.find(agent, hash, version, now_ms);
        if (copy != RouteCache::kMiss) {
            outcome = Outcome::hit;
            return copy;
        }
    }
    const std::uint32_t number = ask_one(index, agent, hash);
    outcome = number != 0 ? Outcome::found : Outcome::unknown;
    if (cached && admit()) {
        keep(agent, hash, number, version, now_ms);
    }
    return number;
}

void Resolver::warm(std::span<const AgentId> agents, std::uint32_t now_ms) noexcept {
    if (!cache_.enabled()) {
        return;
    }
    const FibIndex& index = current_index();
    for (const AgentId& agent : agents) {
        const std::uint64_t hash = index.key_hash().hash(agent);
        const std::uint32_t version = index.stripes().read(hash);
        const std::uint32_t number = ask_one(index, agent, hash);
        if (number != 0) {
            keep(agent, hash, number, version, now_ms);
            counters_.cache_warmed.add(1);
        }
    }
}

void Resolver::publish_cache_stats() noexcept {
    const RouteCacheStats& stats = cache_.stats();
    counters_.cache_inserted_positive.set(stats.inserted);
    counters_.cache_replaced.set(stats.replaced);
    counters_.cache_invalidated.set(stats.invalidated);
    counters_.cache_expired.set(stats.expired);
    counters_.cache_cleared.set(stats.cleared);
    counters_.cache_on.set(cache_.enabled() && (always() || switch_.on()) ? 1 : 0);
    counters_.cache_turns.set(switch_.turns());
}

}  // namespace posthaste::routing
