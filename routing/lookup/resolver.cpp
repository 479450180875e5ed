// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/resolver.h"

#include <algorithm>

namespace posthaste::routing {

void Resolver::count_uncached(std::size_t found, std::size_t unknown) noexcept {
    uncached_ += found + unknown;
    counters_.lookups.add(found + unknown);
    counters_.found.add(found);
    counters_.unknown.add(unknown);
}

void Resolver::ask_hash(const FibIndex& index,
                        std::span<const AgentId* const> ids,
                        const std::uint64_t* hashes,
                        std::uint32_t* numbers) noexcept {
    const std::size_t found = index.lookup_authority(ids, hashes, numbers);
    counters_.hash_lookups.add(ids.size());
    count_uncached(found, 0);  // the stages ask again for an id that the fast path does not find
    if (index.caches_some()) {
        for (std::size_t i = 0; i < ids.size() && miss_count_ < kMissesMax; ++i) {
            misses_[miss_count_] = *ids[i];
            miss_count_ += numbers[i] != 0 ? 1 : 0;
        }
    }
}

void Resolver::announce(std::span<const AgentId* const> agents, std::uint64_t* hashes) noexcept {
    if (announced_ == nullptr) {
        announced_ = &fib_.index();
    }
    announced_->key_hash().hash_bulk(agents, hashes);
    for (std::size_t i = 0; i < agents.size(); ++i) {
        announced_->prefetch(hashes[i]);
    }
}

void Resolver::resolve_announced(std::span<const AgentId* const> agents,
                                 std::uint64_t* hashes,
                                 const FibEntry** found,
                                 NextHop* hops) noexcept {
    if (announced_ == nullptr) {
        return;
    }
    announced_version_ = announced_->version();
    resolve_by(*std::exchange(announced_, nullptr), agents, hashes, found, hops);
    for (std::size_t i = 0; i < agents.size(); ++i) {
        if (hops[i].is_not_inlined() || hops[i].is_host()) [[unlikely]] {
            prefetch_line(found[i]);
        }
    }
}

void Resolver::resolve(std::span<const AgentId* const> agents, const FibEntry** found) noexcept {
    resolve_by(fib_.index(), agents, nullptr, found, nullptr);
}

void Resolver::resolve_by(const FibIndex& index,
                          std::span<const AgentId* const> agents,
                          std::uint64_t* hashes,
                          const FibEntry** found,
                          NextHop* hops) noexcept {
    using Hashes = RouteTable::Hashes;
    const std::size_t uncached_before = uncached_;
    std::uint32_t unknown = 0;  // as wide as the numbers, so that the loop is vectorised
    std::array<std::uint64_t, kChunk> own_hashes;
    std::array<std::uint32_t, kChunk> numbers;
    for (std::size_t first = 0; first < agents.size(); first += kChunk) {
        const std::size_t count = std::min(kChunk, agents.size() - first);
        index.lookup_with(agents.subspan(first, count),
                          hashes != nullptr ? hashes + first : own_hashes.data(),
                          hashes != nullptr ? Hashes::announced : Hashes::wanted,
                          numbers.data(),
                          hops != nullptr ? hops + first : nullptr,
                          [&](auto... lacking) { ask_hash(index, lacking...); });
        fib_.entries({numbers.data(), count}, found + first);
        for (std::size_t i = 0; i < count; ++i) {
            unknown += numbers[i] == 0 ? 1 : 0;
        }
    }
    count_uncached(0, unknown);
    count_cached(agents.size() - (uncached_ - uncached_before));
}

const FibEntry* Resolver::resolve(const AgentId& agent) noexcept {
    const FibIndex& index = fib_.index();
    const std::uint64_t hash = index.key_hash().hash(agent);
    std::uint32_t number = index.lookup_cached(agent, hash);
    if (number == RouteTable::kInOverflow) {
        ask_hash(index, std::array{&agent}, &hash, &number);
        count_uncached(0, number == 0 ? 1 : 0);
    } else if (number == RouteTable::kNone) {
        count_uncached(0, 1);
    } else {
        count_cached(1);
        return fib_.entry(number);
    }
    count_cached(0);
    return fib_.entry(number);
}

}  // namespace posthaste::routing
