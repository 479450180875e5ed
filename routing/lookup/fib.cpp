// SPDX-License-Identifier: BSD-3-Clause
#include "routing/lookup/fib.h"

#include <rte_errno.h>
#include <rte_malloc.h>
#include <rte_prefetch.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>
#include <numeric>
#include <utility>

#include "routing/base/advise_hugepages.h"
#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

// Spare entries: a 64th of the capacity, at least this many. See Fib::set().
constexpr std::uint32_t kSlackMin = 1024;

// Ids processed at a time.
constexpr std::size_t kChunk = 128;

constexpr std::uint32_t kStripesMin = 1U << 10;
constexpr std::uint32_t kChangeStripesMax = 1U << 15;

std::size_t heap_allocated() {
    std::size_t bytes = 0;
    for (int socket = 0; socket < RTE_MAX_NUMA_NODES; ++socket) {
        rte_malloc_socket_stats stats;
        if (rte_malloc_get_socket_stats(socket, &stats) == 0) {
            bytes += stats.heap_allocsz_bytes;
        }
    }
    return bytes;
}

// Per entry: time of the last heartbeat, entry number, load.
constexpr std::size_t kSlotArrays = 3;

// Overhead of DPDK's heap per allocation.
constexpr std::size_t kPieceBytes = 128;

// Only the first is initialised. A large array lies in whole hugepages: with access rules, each
// frame reads two random places of it.
std::uint16_t* allocate_tenants(std::size_t count) {
    constexpr std::size_t kHugepage = std::size_t{2} << 20;
    const std::size_t unit = count * sizeof(std::uint16_t) >= kHugepage / 4 ? kHugepage : 64;
    const std::size_t bytes = (count * sizeof(std::uint16_t) + unit - 1) / unit * unit;
    auto* const tenants = static_cast<std::uint16_t*>(std::aligned_alloc(unit, bytes));
    if (tenants != nullptr) {
        advise_hugepages(tenants, bytes);
        tenants[0] = 0;
    }
    return tenants;
}

// For ThreadSanitizer: the entry is written before the index publishes it, but part of that
// synchronisation is inside librte_hash, where the sanitizer does not see it. Fib::entry() acquires
// this store.
void release_entry(FibEntry& entry, std::uint32_t version) noexcept {
    std::atomic_ref<std::uint32_t>(entry.version).store(version, std::memory_order_release);
}

}  // namespace

std::uint32_t Fib::slack_for(std::uint32_t capacity) noexcept {
    return std::max(kSlackMin, capacity / 64);
}

// Few enough to stay in the CPU cache. One stripe serves 64 entries or more.
std::uint32_t Fib::change_stripes_for(std::uint32_t entries) noexcept {
    constexpr std::uint32_t kShare = 64;
    return std::clamp(std::bit_floor(entries / kShare), kStripesMin, kChangeStripesMax);
}

Fib::Fib(const FibOptions& options, QsbrDomain& qsbr)
    : options_(options),
      qsbr_(qsbr),
      capacity_(options.capacity),
      entry_count_(options.capacity + slack_for(options.capacity)),
      hosts_(options.capacity) {}

std::expected<std::unique_ptr<Fib>, std::string> Fib::create(const FibOptions& options,
                                                             QsbrDomain& qsbr) {
    const std::string what = "table " + options.name + ": ";
    if (options.capacity == 0 || options.capacity > kCapacityMax) {
        return std::unexpected(what + "capacity " + std::to_string(options.capacity) +
                               " is not in 1.." + std::to_string(kCapacityMax));
    }
    const std::size_t before = heap_allocated();
    std::unique_ptr<Fib> fib(new Fib(options, qsbr));
    if (fib->allocate()) {
        fib->owned_index_ = fib->index_maker(options.key)();
    }
    if (fib->owned_index_ == nullptr) {
        return std::unexpected(what + "no memory for " + std::to_string(options.capacity) +
                               " routes (" + rte_strerror(rte_errno) + ")");
    }
    fib->index_.store(fib->owned_index_.get(), std::memory_order_release);
    fib->heap_bytes_ = heap_allocated() - before;
    return fib;
}

bool Fib::allocate() {
    const char* const name = options_.name.c_str();
    entries_ = static_cast<FibEntry*>(rte_zmalloc_socket(
        name, sizeof(FibEntry) * entry_count_, alignof(FibEntry), options_.socket));
    last_heard_ = allocate_slots();
    slot_entry_ = allocate_slots();
    // Not in DPDK's heap: it does not count towards `memory_mb`.
    entry_slot_ = static_cast<std::uint32_t*>(std::calloc(entry_count_, sizeof *entry_slot_));
    if (entry_slot_ != nullptr) {
        advise_hugepages(entry_slot_, entry_count_ * sizeof *entry_slot_);
    }
    entry_tenant_ = allocate_tenants(entry_count_ + std::size_t{1});
    load_slots_ = allocate_slots();
    const std::uint32_t stripes = change_stripes_for(entry_count_);
    change_counts_ = static_cast<std::atomic<std::uint32_t>*>(
        rte_zmalloc_socket(name,
                           sizeof(std::uint32_t) * (stripes + kCapabilityStripes),
                           RTE_CACHE_LINE_SIZE,
                           options_.socket));
    const bool is_partial = !options_.table && options_.cache_lines != 0;
    if (is_partial) {
        partial_table_ = RouteTable::create_partial(options_.cache_lines, qsbr_, options_.socket);
    }
    if ((is_partial && partial_table_ == nullptr) || entries_ == nullptr ||
        last_heard_ == nullptr || slot_entry_ == nullptr || entry_slot_ == nullptr ||
        entry_tenant_ == nullptr || load_slots_ == nullptr || change_counts_ == nullptr ||
        !session_keys_.allocate(entry_count_)) {
        rte_errno = ENOMEM;
        return false;
    }
    changes_ = std::make_unique<VersionStripes>(std::span(change_counts_, stripes));
    capability_changes_ =
        std::make_unique<VersionStripes>(std::span(change_counts_ + stripes, kCapabilityStripes));
    // In reverse, so that entries are taken from the start of the array.
    free_entries_.resize(entry_count_);
    std::iota(free_entries_.rbegin(), free_entries_.rend(), 0U);
    free_slots_ = free_entries_;
    current_.resize(entry_count_);
    loads_ = LoadTable(load_slots_, entry_count_);
    return true;
}

std::uint32_t* Fib::allocate_slots() {
    return static_cast<std::uint32_t*>(rte_zmalloc_socket(options_.name.c_str(),
                                                          sizeof(std::uint32_t) * entry_count_,
                                                          RTE_CACHE_LINE_SIZE,
                                                          options_.socket));
}

Fib::IndexMaker Fib::index_maker(const KeyHash::Key& key) {
    FibIndexOptions options;
    options.name = options_.name;
    options.capacity = capacity_;
    options.partial_table = partial_table_.get();
    options.table = options_.table;
    options.socket = options_.socket;
    options.version = ++indexes_made_;
    options.key = key;
    return [options, entries = entries_, qsbr = &qsbr_] {
        return FibIndex::create(options, entries, *qsbr);
    };
}

Fib::~Fib() {
    old_index_.reset();
    next_.reset();
    owned_index_.reset();
    rte_free(change_counts_);
    rte_free(load_slots_);
    std::free(entry_tenant_);
    std::free(entry_slot_);
    rte_free(slot_entry_);
    rte_free(last_heard_);
    rte_free(entries_);
}

const FibEntry* Fib::put(const FibEntry& entry, std::uint32_t last_heard_ms) {
    const std::uint64_t hash = owned_index_->key_hash().hash(entry.agent);
    const FibEntry* const old = owned_index_->find(entry.agent, hash);
    if (old == nullptr && count_ == capacity_) {
        return nullptr;
    }
    if (free_entries_.empty() || (old == nullptr && free_slots_.empty())) {
        reclaim();
        if (free_entries_.empty() || (old == nullptr && free_slots_.empty())) {
            return nullptr;
        }
    }
    const std::uint32_t index = free_entries_.back();
    const std::uint32_t agent_slot = old != nullptr ? old->agent_slot : free_slots_.back();
    FibEntry& slot = entries_[index];
    slot = entry;
    slot.agent_slot = entry_slot_[index] = agent_slot;
    entry_tenant_[index + 1] = entry.tenant;
    slot.host_place = slot.is_attached() && !fits_next_hop(slot.endpoint)
                          ? hosts_.acquire(slot.endpoint)
                          : HostTable::kNoPlace;
    release_entry(slot, entry.version);

    const bool stays = old != nullptr && old->kind == RouteKind::local && old->kind == slot.kind;
    seed_slot(agent_slot, last_heard_ms, stays);
    if (old == nullptr) {
        session_keys_.set(agent_slot, {});
        if (watcher_ != nullptr) {
            watcher_->slot_given(slot);
        }
    } else if (before_changing_) {
        before_changing_(number_of(*old));
    }
    if (!owned_index_->put(slot, hash, old != nullptr)) {
        hosts_.release(slot.endpoint, slot.host_place);
        return nullptr;  // nothing was taken from the free lists; cannot happen for a replacement
    }
    put_in_next(slot);
    free_entries_.pop_back();
    current_[index] = true;
    if (slot.is_draining_here()) {
        draining_count_.fetch_add(1, std::memory_order_relaxed);
    }
    std::atomic_ref<std::uint32_t>(slot_entry_[agent_slot])
        .store(index + 1, std::memory_order_release);
    if (old != nullptr) {
        change_in_cache(slot.agent, &slot);
        retire(*old, kNoSlot);
    } else {
        loads_.set(agent_slot, {});
        free_slots_.pop_back();
        slots_end_ = std::max(slots_end_, agent_slot + 1);
        ++count_;
    }
    return &slot;
}

// `keep_later`: keeps a later heartbeat that an lcore has recorded.
void Fib::seed_slot(std::uint32_t agent_slot,
                    std::uint32_t last_heard_ms,
                    bool keep_later) noexcept {
    std::atomic_ref<std::uint32_t> heard(last_heard_[agent_slot]);
    std::uint32_t seen = heard.load(std::memory_order_relaxed);
    while ((!keep_later || static_cast<std::int32_t>(last_heard_ms - seen) > 0) &&
           !heard.compare_exchange_weak(seen, last_heard_ms, std::memory_order_relaxed)) {
    }
}

bool Fib::remove(const AgentId& agent) {
    const FibEntry* const old = owned_index_->find(agent);
    if (old == nullptr) {
        return false;
    }
    const AgentId id = agent;  // a copy, since `agent` may refer to the entry
    if (before_changing_) {
        before_changing_(number_of(*old));
    }
    change_in_cache(id, nullptr);
    owned_index_->remove(id);
    if (next_ != nullptr && next_->find(id) != nullptr) {
        next_->remove(id);
    }
    std::atomic_ref<std::uint32_t>(slot_entry_[old->agent_slot])
        .store(0, std::memory_order_release);
    if (watcher_ != nullptr) {
        watcher_->slot_freed(*old);
    }
    retire(*old, old->agent_slot);
    --count_;
    return true;
}

// If the partial table holds the agent, it gets the new entry. Null: it loses the agent.
void Fib::change_in_cache(const AgentId& agent, const FibEntry* entry) {
    RouteTable::Place place{};
    if (partial_table_ == nullptr ||
        !partial_table_->find(agent, owned_index_->key_hash().hash(agent), place)) {
        return;
    }
    ++changed_in_cache_;
    if (entry != nullptr) {
        partial_table_->write(place, number_of(*entry), NextHop::of(*entry));
    } else {
        partial_table_->evict(place);
    }
}

// Call this after the index and the agent slot no longer refer to the entry.
void Fib::retire(const FibEntry& entry, std::uint32_t agent_slot) {
    const std::uint32_t index = number_of(entry) - 1;
    changes_->bump(stripe_key(index + 1));
    if (entry.kind == RouteKind::capability) {
        capability_changes_->bump(stripe_key(entry.agent));
    }
    if (entry.is_draining_here()) {
        draining_count_.fetch_sub(1, std::memory_order_relaxed);
    }
    current_[index] = false;
    retired_.push_back({qsbr_.start(), index, agent_slot});
}

void Fib::reclaim() {
    while (!retired_.empty() && qsbr_.elapsed(retired_.front().token)) {
        const FibEntry& entry = entries_[retired_.front().index];
        hosts_.release(entry.endpoint, entry.host_place);
        free_entries_.push_back(retired_.front().index);
        if (retired_.front().agent_slot != kNoSlot) {
            free_slots_.push_back(retired_.front().agent_slot);
        }
        retired_.pop_front();
    }
    owned_index_->reclaim();
    if (next_ != nullptr) {
        next_->reclaim();
    }
    if (old_index_ != nullptr && qsbr_.elapsed(old_token_)) {
        std::unique_ptr<FibIndex> unused = std::move(old_index_);
        if (dispose_) {
            dispose_(std::move(unused));
        }
    }
}

bool Fib::rekey_start(const KeyHash::Key& key) {
    return may_rekey() && rekey_with(index_maker(key)());
}

bool Fib::rekey_with(std::unique_ptr<FibIndex> index) {
    if (!may_rekey()) {
        return false;
    }
    next_ = std::move(index);
    next_done_ = next_emptied_ = 0;
    return next_ != nullptr;
}

// Applies a change to the index that is being built, too. An abandoned index is destroyed only
// after a grace period, because rte_hash would leak the keys that still wait for theirs.
void Fib::put_in_next(const FibEntry& entry) {
    if (next_ == nullptr) {
        return;
    }
    const std::uint64_t hash = next_->key_hash().hash(entry.agent);
    if (!next_->put(entry, hash, next_->find(entry.agent, hash) != nullptr)) {
        old_index_ = std::move(next_);
        old_token_ = qsbr_.start();
    }
}

bool Fib::rekey_step(std::uint32_t budget) {
    for (; next_ != nullptr && budget > 0 && next_done_ < entry_count_; --budget, ++next_done_) {
        if (current_[next_done_]) {
            put_in_next(entries_[next_done_]);
        }
    }
    if (next_ != nullptr && next_done_ == entry_count_ && empty_cache(budget)) {
        take_over();
    }
    return next_ == nullptr;
}

// Both indexes share the partial table, so a new key needs no memory for a second one. A reader
// with the old key then looks into the wrong line, and asks rte_hash. True: the table is empty.
bool Fib::empty_cache(std::uint32_t budget) {
    if (partial_table_ == nullptr) {
        return true;
    }
    for (; budget > 0 && partial_table_->count() > 0; --budget, ++next_emptied_) {
        for (unsigned slot = 0; slot < RouteTable::kSlots; ++slot) {
            if (partial_table_->number_at({next_emptied_, slot}) != RouteTable::kNone) {
                partial_table_->evict({next_emptied_, slot});
            }
        }
    }
    partial_table_->reclaim();
    return partial_table_->count() == 0;
}

// Readers may use the old index until their next quiescent state. It leads to the same entries.
void Fib::take_over() {
    old_index_ = std::exchange(owned_index_, std::move(next_));
    index_.store(owned_index_.get(), std::memory_order_release);
    old_token_ = qsbr_.start();
    ++rekeyed_;
}

const FibEntry* Fib::find(const AgentId& agent) const noexcept {
    return owned_index_->find(agent);
}

std::size_t Fib::planned_heap_bytes(std::uint32_t capacity, bool table) noexcept {
    const std::size_t entries = std::size_t{capacity} + slack_for(capacity);
    return entries * (sizeof(FibEntry) + kSlotArrays * sizeof(std::uint32_t)) +
           (change_stripes_for(capacity + slack_for(capacity)) + kCapabilityStripes) *
               sizeof(std::uint32_t) +
           kPieceBytes + FibIndex::planned_heap_bytes(capacity, table);
}

std::size_t Fib::memory_bytes() const noexcept {
    const std::size_t lists = free_entries_.capacity() + free_slots_.capacity() + entry_count_;
    return sizeof *this + heap_bytes_ + lists * sizeof(std::uint32_t) +
           retired_.size() * sizeof(Retired) + current_.capacity() / 8 +
           HostTable::planned_bytes(capacity_);
}

// Like entry(), with integer arithmetic instead of a branch, so that the compiler vectorises it.
void Fib::entries(std::span<const std::uint32_t> numbers, const FibEntry** found) const noexcept {
    const std::uint32_t* __restrict const number = numbers.data();
    const FibEntry** __restrict const out = found;
    const std::uintptr_t before = reinterpret_cast<std::uintptr_t>(entries_) - sizeof(FibEntry);
    for (std::size_t i = 0; i < numbers.size(); ++i) {
        const std::uintptr_t wide = number[i];
        const std::uintptr_t keep = std::uintptr_t{0} - std::uintptr_t{wide != 0};
        out[i] = reinterpret_cast<const FibEntry*>((before + wide * sizeof(FibEntry)) & keep);
        if constexpr (kUnderThreadSanitizer) {
            static_cast<void>(entry(number[i]));
        }
    }
}

void Fib::lookup(std::span<const AgentId* const> agents, const FibEntry** found) const noexcept {
    const FibIndex& now = index();
    std::array<std::uint64_t, kChunk> hashes;
    std::array<std::uint32_t, kChunk> numbers;
    for (std::size_t first = 0; first < agents.size(); first += kChunk) {
        const std::size_t count = std::min(kChunk, agents.size() - first);
        now.lookup(agents.subspan(first, count),
                   hashes.data(),
                   RouteTable::Hashes::wanted,
                   numbers.data(),
                   nullptr);
        entries({numbers.data(), count}, found + first);
        for (std::size_t i = 0; i < count; ++i) {
            if (numbers[i] != 0) {
                rte_prefetch0(found[first + i]);
            }
        }
    }
}

void Fib::touch(std::uint32_t agent_slot, std::uint32_t now_ms) noexcept {
    std::atomic_ref<std::uint32_t> heard(last_heard_[agent_slot]);
    if (heard.load(std::memory_order_relaxed) != now_ms) {
        heard.store(now_ms, std::memory_order_relaxed);
    }
}

std::uint32_t Fib::last_heard_ms(const FibEntry& entry) const noexcept {
    return std::atomic_ref<std::uint32_t>(last_heard_[entry.agent_slot])
        .load(std::memory_order_relaxed);
}

}  // namespace posthaste::routing
