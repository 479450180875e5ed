// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/fib_index.h"

#include <rte_errno.h>
#include <rte_hash.h>
#include <rte_version.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdlib>

#include "routing/base/check.h"
#include "routing/lookup/fib.h"

namespace posthaste::routing {

namespace {

// A bulk lookup of 64 keys triggers a bug in rte_hash: it compares `hits == (1 << keys) - 1` to see
// whether all keys were found, and with 64 keys the shift wraps. A lookup without any hit then
// counts as complete, and is not repeated if keys moved meanwhile.
constexpr std::size_t kBulkMax = 63;

// Highest load of rte_hash, which rounds the buckets up to a power of two; above it we double them.
// In tables of 1 k to 1 M places, the first insertion failed at a load of 0.976 or later, and none
// of 18 M replacements failed at this load. Small tables stay below half.
constexpr double kLoadMax = 0.85;

// rte_hash needs a hash function, but every call here passes a hash. So this must never be called.
std::uint32_t no_hash(const void*, std::uint32_t, std::uint32_t) {
    std::abort();
}

// Memory of rte_hash: per key slot the key and its data pointer, aligned; per place a share of a
// bucket of eight; a ring of free slots and the defer queue, both a power of two; and its own
// structures with all allocation headers.
constexpr std::size_t kKeySlotBytes = 32;
constexpr std::size_t kPlaceBytes = 8;
constexpr std::size_t kFreeSlotBytes = 4;
// An entry of the defer queue has a token and two indexes. Since 24.11.5 and 25.11.1 it also has a
// pointer (rte_cuckoo_hash.c: __rte_hash_rcu_dq_entry).
#if RTE_VERSION >= RTE_VERSION_NUM(25, 11, 1, 0) || \
    (RTE_VERSION >= RTE_VERSION_NUM(24, 11, 5, 0) && RTE_VER_YEAR == 24)
constexpr std::size_t kDeferredBytes = 24;
#else
constexpr std::size_t kDeferredBytes = 16;
#endif
constexpr std::size_t kFixedBytes = 4 * 1024;

std::uint32_t hash_entries_for(std::uint32_t capacity) {
    const std::uint32_t keys = capacity + Fib::slack_for(capacity);
    const std::uint32_t places = std::bit_ceil(keys);
    return capacity > kLoadMax * places ? places + 1 : keys;
}

std::string internal_name(const std::string& name) {
    static std::atomic<std::uint32_t> number = 0;  // names in rte_hash must be unique
    return name.substr(0, 8) + '.' + std::to_string(number.fetch_add(1) % 1'000'000);
}

std::uint32_t signature(std::uint64_t hash) noexcept {
    return static_cast<std::uint32_t>(hash);
}

}  // namespace

FibIndex::FibIndex(const FibIndexOptions& options, const FibEntry* entries)
    : key_hash_(options.key),
      entries_(entries),
      index_version_(options.version),
      table_(options.partial_table) {}

std::unique_ptr<FibIndex> FibIndex::create(const FibIndexOptions& options,
                                           const FibEntry* entries,
                                           QsbrDomain& qsbr) {
    std::unique_ptr<FibIndex> index(new FibIndex(options, entries));
    if (!index->add_hash(options, qsbr)) {
        return nullptr;
    }
    if (options.table) {
        index->full_table_ =
            RouteTable::create(options.capacity, index->key_hash_, qsbr, options.socket);
        index->table_ = index->full_table_.get();
        if (index->table_ == nullptr) {
            rte_errno = ENOMEM;
            return nullptr;
        }
    }
    return index;
}

bool FibIndex::add_hash(const FibIndexOptions& options, QsbrDomain& qsbr) {
    const std::string name = internal_name(options.name);
    rte_hash_parameters parameters{};
    parameters.name = name.c_str();
    parameters.entries = hash_entries_for(options.capacity);
    parameters.key_len = sizeof(AgentId);
    parameters.hash_func = no_hash;
    parameters.socket_id = options.socket;
    parameters.extra_flag = RTE_HASH_EXTRA_FLAGS_RW_CONCURRENCY_LF;
    hash_ = rte_hash_create(&parameters);
    if (hash_ == nullptr) {
        return false;
    }
    // Size 0: the defer queue has room for all keys, so a removal never finds it full.
    rte_hash_rcu_config reclaim{};
    reclaim.v = qsbr.qsbr();
    reclaim.mode = RTE_HASH_QSBR_MODE_DQ;
    return rte_hash_rcu_qsbr_add(hash_, &reclaim) == 0;
}

FibIndex::~FibIndex() {
    rte_hash_free(hash_);
}

std::size_t FibIndex::planned_heap_bytes(std::uint32_t capacity, bool table) noexcept {
    const std::size_t keys = hash_entries_for(capacity);
    return (keys + 1) * kKeySlotBytes + std::bit_ceil(keys) * kPlaceBytes +
           std::bit_ceil(keys + 1) * kFreeSlotBytes + std::bit_ceil(keys + 2) * kDeferredBytes +
           (table ? RouteTable::planned_heap_bytes(capacity) : 0) + kFixedBytes;
}

bool FibIndex::put(const FibEntry& entry, std::uint64_t hash, bool known) {
    // rte_hash takes a non-const pointer, but only stores it.
    auto* const data = const_cast<FibEntry*>(&entry);
    if (rte_hash_add_key_with_hash_data(hash_, &entry.agent, signature(hash), data) != 0) {
        return false;
    }
    if (full_table_ != nullptr) {
        const auto number = static_cast<std::uint32_t>(&entry - entries_) + 1;
        static_cast<void>(full_table_->put(entry.agent, hash, number, NextHop::of(entry), known));
    }
    return true;
}

// rte_hash has no prefetch function. A bulk lookup has the same effect.
void FibIndex::prefetch_puts(std::span<const AgentId* const> agents) const noexcept {
    std::array<std::uint64_t, kBulkMax> hashes;
    std::array<std::uint32_t, kBulkMax> numbers;
    for (std::size_t first = 0; first < agents.size(); first += kBulkMax) {
        const auto some = agents.subspan(first, std::min(kBulkMax, agents.size() - first));
        key_hash_.hash_bulk(some, hashes.data());
        for (std::size_t i = 0; i < some.size(); ++i) {
            if (table_ != nullptr) {
                table_->prefetch_put(hashes[i]);
            }
        }
        lookup_authority(some, hashes.data(), numbers.data());
    }
}

void FibIndex::remove(const AgentId& agent) {
    const std::uint64_t hash = key_hash_.hash(agent);
    if (full_table_ != nullptr) {
        full_table_->remove(agent, hash);
    }
    rte_hash_del_key_with_hash(hash_, &agent, signature(hash));
}

void FibIndex::reclaim() {
    if (full_table_ != nullptr) {
        full_table_->reclaim();
    }
}

std::uint32_t FibIndex::spilled_count() const noexcept {
    return full_table_ != nullptr ? full_table_->spilled_count() : 0;
}

double FibIndex::spilled_by_chance() const noexcept {
    return full_table_ != nullptr ? full_table_->spilled_by_chance() : 0;
}

const FibEntry* FibIndex::find(const AgentId& agent) const noexcept {
    return find(agent, key_hash_.hash(agent));
}

const FibEntry* FibIndex::find(const AgentId& agent, std::uint64_t hash) const noexcept {
    void* data = nullptr;
    const int position = rte_hash_lookup_with_hash_data(hash_, &agent, signature(hash), &data);
    return position >= 0 ? static_cast<const FibEntry*>(data) : nullptr;
}

std::size_t FibIndex::lookup_cached(std::span<const AgentId* const> agents,
                                    std::uint64_t* hashes,
                                    RouteTable::Hashes are,
                                    std::uint32_t* numbers,
                                    NextHop* hops) const noexcept {
    if (caches_all()) [[likely]] {
        return table_->lookup(agents, hashes, are, numbers, hops);
    }
    if (are == RouteTable::Hashes::wanted) {
        key_hash_.hash_bulk(agents, hashes);
        are = RouteTable::Hashes::given;
    }
    if (table_ == nullptr) {
        std::fill_n(numbers, agents.size(), RouteTable::kInOverflow);
        if (hops != nullptr) {
            std::fill_n(hops, agents.size(), NextHop::not_inlined());
        }
        return agents.size();
    }
    table_->lookup(agents, hashes, are, numbers, hops);
    std::uint32_t lacking = 0;
    for (std::uint32_t& number : std::span(numbers, agents.size())) {
        lacking += number == RouteTable::kNone ? 1 : 0;
        number = number == RouteTable::kNone ? RouteTable::kInOverflow : number;
    }
    return lacking;
}

std::uint32_t FibIndex::lookup_cached(const AgentId& agent, std::uint64_t hash) const noexcept {
    const std::uint32_t number =
        table_ != nullptr ? table_->lookup_one(agent, hash) : RouteTable::kNone;
    return number != RouteTable::kNone || caches_all() ? number : RouteTable::kInOverflow;
}

// Each bulk waits for memory twice, for its buckets and for its keys. So there are as few bulks as
// possible, of equal size. The entries of one bulk arrive during the next.
std::size_t FibIndex::lookup_authority(std::span<const AgentId* const> agents,
                                       const std::uint64_t* hashes,
                                       std::uint32_t* numbers) const noexcept {
    const FibEntry* const entries = entries_;
    std::size_t found = 0;
    std::size_t first = 0;
    for (std::size_t bulks = (agents.size() + kBulkMax - 1) / kBulkMax; bulks > 0; --bulks) {
        const auto count = static_cast<std::uint32_t>((agents.size() - first) / bulks);
        std::array<std::uint32_t, kBulkMax> signatures;
        std::array<void*, kBulkMax> data;
        std::transform(hashes + first, hashes + first + count, signatures.begin(), signature);
        auto** const keys =
            const_cast<const void**>(reinterpret_cast<const void* const*>(agents.data() + first));
        std::uint64_t hits = 0;
        found += static_cast<std::size_t>(rte_hash_lookup_with_hash_bulk_data(
            hash_, keys, signatures.data(), count, &hits, data.data()));
        for (std::size_t i = 0; i < count; ++i, hits >>= 1) {
            if ((hits & 1) == 0) [[unlikely]] {
                numbers[first + i] = 0;
                continue;
            }
            const auto* const entry = static_cast<const FibEntry*>(data[i]);
            prefetch_line(entry);
            numbers[first + i] = static_cast<std::uint32_t>(entry - entries) + 1;
        }
        first += count;
    }
    return found;
}

}  // namespace posthaste::routing
