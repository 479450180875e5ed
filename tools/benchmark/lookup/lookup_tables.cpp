// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/lookup/lookup_tables.h"

#include <rte_hash.h>

#include <algorithm>
#include <bit>
#include <utility>
#include <vector>

#include "routing/lookup/cache_admission.h"
#include "routing/lookup/resolver.h"
#include "tools/benchmark/forward/generator.h"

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
    agents_ = agents;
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
        filled = set_in_hash(number);
    }
    return filled;
}

bool LookupTables::add_fib(Contender::Table table) {
    const std::uint32_t tenth = agents_ / 10 / routing::RouteTable::kSlots + 1;
    auto made =
        routing::Fib::create({.name = "bench",
                              .capacity = agents_,
                              .key = routing::KeyHash::random_key(),
                              .table = table == Contender::Table::fib,
                              .cache_lines = table == Contender::Table::cached_fib ? tenth : 0},
                             qsbr_);
    bool filled = made.has_value();
    for (std::uint32_t number = 0; filled && number < agents_; ++number) {
        filled = set_in_fib(**made, number);
    }
    return filled && fibs_.emplace(table, std::move(*made)).second;
}

void LookupTables::admit(std::span<const routing::AgentId> samples) {
    if (const auto fib = fibs_.find(Contender::Table::cached_fib); fib != fibs_.end()) {
        routing::CacheAdmission admission(*fib->second);
        for (const routing::AgentId& id : samples) {
            admission.used(std::array{&id}, 0);
            admission.turn(0);
        }
    }
}

bool LookupTables::set_in_fib(routing::Fib& fib, std::uint32_t number) {
    routing::FibEntry entry;
    entry.agent = agent_id(number);
    entry.endpoint.ip.family = routing::Family::ipv4;
    entry.endpoint.udp_port = static_cast<std::uint16_t>(4'747 + changes_ % 50'000);
    return fib.set(entry, 0);
}

bool LookupTables::set_in_hash(std::uint32_t number) {
    const routing::AgentId id = agent_id(number);
    return rte_hash_add_key_data(hash_.get(), &id, this) == 0;
}

bool LookupTables::change(const Contender& contender, std::uint32_t number) {
    ++changes_;
    return contender.table == Contender::Table::rte_hash
               ? set_in_hash(number)
               : set_in_fib(*fibs_.at(contender.table), number);
}

LookupTables::Find LookupTables::finder(const Contender& contender) {
    if (contender.table != Contender::Table::rte_hash) {
        return fib_finder(contender);
    }
    return [hash = hash_.get(), single = contender.single](LookupKeys keys) {
        return single || keys.size() == 1 ? find_singly(hash, keys) : find_in_bulks(hash, keys);
    };
}

// A Resolver in front of the Fib, as each worker has it.
LookupTables::Find LookupTables::fib_finder(const Contender& contender) {
    if (!fibs_.contains(contender.table) && !add_fib(contender.table)) {
        return {};
    }
    return
        [this,
         resolver = std::make_shared<routing::Resolver>(*fibs_.at(contender.table)),
         single = contender.single,
         found = std::vector<const routing::FibEntry*>(kLookupBatchMax)](LookupKeys keys) mutable {
            if (single || keys.size() == 1) {
                for (std::size_t i = 0; i < keys.size(); ++i) {
                    found[i] = resolver->resolve(*keys[i]);
                }
            } else {
                resolver->resolve(keys, found.data());
            }
            qsbr_.quiescent(0);
            const auto unknown = std::ranges::count(std::span(found).first(keys.size()), nullptr);
            return keys.size() - static_cast<std::size_t>(unknown);
        };
}

}  // namespace posthaste::tools
