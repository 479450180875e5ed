// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/lookup_tables.h"

#include <rte_cycles.h>
#include <rte_hash.h>

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "routing/lookup/resolver.h"
#include "tools/benchmark/generator.h"

namespace posthaste::tools {

namespace {

using LookupKeys = std::span<const routing::AgentId*>;

std::size_t find_in_bulks(const rte_hash* hash, LookupKeys keys) {
    std::array<void*, RTE_HASH_LOOKUP_BULK_MAX> data;
    std::size_t count = 0;
    for (std::size_t at = 0; at < keys.size(); at += data.size()) {
        std::uint64_t found = 0;
        rte_hash_lookup_bulk_data(
            hash,
            reinterpret_cast<const void**>(&keys[at]),
            static_cast<std::uint32_t>(std::min(data.size(), keys.size() - at)),
            &found,
            data.data());
        count += static_cast<std::size_t>(std::popcount(found));
    }
    return count;
}

std::size_t find_singly(const rte_hash* hash, LookupKeys keys) {
    std::size_t count = 0;
    for (const routing::AgentId* const key : keys) {
        void* data = nullptr;
        count += rte_hash_lookup_data(hash, key, &data) >= 0 ? 1 : 0;
    }
    return count;
}

}  // namespace

void LookupTables::Free::operator()(rte_hash* hash) const noexcept {
    rte_hash_free(hash);
}

bool LookupTables::fill(std::uint32_t agents, bool changing) {
    auto made = routing::Fib::create(
        {.name = "bench", .capacity = agents, .key = routing::KeyHash::random_key()}, qsbr_);
    if (!made.has_value()) {
        return false;
    }
    fib_ = std::move(*made);
    // A table with exactly as many entries may refuse the last ones, so users double its size.
    rte_hash_parameters parameters{};
    parameters.name = "rte_hash";
    parameters.entries = std::bit_ceil(std::max(agents, 8U)) + 1;
    parameters.key_len = sizeof(routing::AgentId);
    parameters.socket_id = -1;
    parameters.extra_flag = changing ? RTE_HASH_EXTRA_FLAGS_RW_CONCURRENCY_LF : 0;
    hash_.reset(rte_hash_create(&parameters));
    bool filled = hash_ != nullptr;
    for (std::uint32_t number = 0; filled && number < agents; ++number) {
        filled = set_in_fib(number) && set_in_hash(number);
    }
    return filled;
}

bool LookupTables::set_in_fib(std::uint32_t number) {
    routing::FibEntry entry;
    entry.agent = agent_id(number);
    entry.endpoint.ip.family = routing::Family::ipv4;
    entry.endpoint.udp_port = static_cast<std::uint16_t>(4'747 + changes_ % 50'000);
    return fib_->set(entry, 0);
}

bool LookupTables::set_in_hash(std::uint32_t number) {
    const routing::AgentId id = agent_id(number);
    return rte_hash_add_key_data(hash_.get(), &id, this) == 0;
}

bool LookupTables::change(const Contender& contender, std::uint32_t number) {
    ++changes_;
    return contender.table == Contender::Table::rte_hash ? set_in_hash(number) : set_in_fib(number);
}

LookupTables::Find LookupTables::finder(const Contender& contender) {
    if (contender.table != Contender::Table::rte_hash) {
        return fib_finder(contender);
    }
    return std::bind_front(contender.single ? find_singly : find_in_bulks, hash_.get());
}

// A Resolver in front of the Fib, as each worker has it.
LookupTables::Find LookupTables::fib_finder(const Contender& contender) {
    constexpr std::uint32_t kCacheLines = 1U << 15;  // 2 MiB
    routing::ResolverOptions options;
    options.cycles = []() noexcept -> std::uint64_t { return rte_rdtsc(); };
    options.authority_only = contender.table == Contender::Table::fib_rte_hash;
    if (contender.table == Contender::Table::cached_fib) {
        options.cache_lines = std::max(kCacheLines, fib_->index().stripes().count());
    }
    std::shared_ptr<routing::Resolver> resolver = routing::Resolver::create(*fib_, options);
    if (resolver == nullptr) {
        return {};
    }
    return
        [this,
         resolver,
         single = contender.single,
         cycles_per_ms = rte_get_tsc_hz() / 1'000,
         found = std::vector<const routing::FibEntry*>(kLookupBatchMax)](LookupKeys keys) mutable {
            const auto now_ms = static_cast<std::uint32_t>(rte_rdtsc() / cycles_per_ms);
            if (single) {
                routing::Outcome outcome{};
                for (std::size_t i = 0; i < keys.size(); ++i) {
                    found[i] = resolver->resolve(*keys[i], now_ms, outcome);
                }
            } else {
                resolver->resolve(keys, found.data(), now_ms);
            }
            resolver->turn(now_ms);
            qsbr_.quiescent(0);
            const auto unknown = std::ranges::count(std::span(found).first(keys.size()), nullptr);
            return keys.size() - static_cast<std::size_t>(unknown);
        };
}

}  // namespace posthaste::tools
