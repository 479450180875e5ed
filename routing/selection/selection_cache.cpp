// SPDX-License-Identifier: BSD-3-Clause
#include "routing/selection/selection_cache.h"

#include <functional>

#include "routing/base/malloc_bytes.h"

namespace posthaste::routing {

namespace {

// Built in one turn, and freed in one turn. The table that exceeds it is completed.
constexpr std::size_t kTableBytesPerTurn = 64 << 10;
constexpr std::size_t kBookkeepingBytes = 160;   // of a table: its nodes in the list and the tree
constexpr std::size_t kBudgetPerBucket = 1'024;  // about four providers

}  // namespace

SelectionCache::SelectionCache(ProviderSets& sets,
                               Fib& fib,
                               QsbrDomain& qsbr,
                               std::size_t budget_bytes)
    : sets_(sets),
      fib_(fib),
      qsbr_(qsbr),
      budget_bytes_(budget_bytes),
      by_entry_(budget_bytes / kBudgetPerBucket + 1) {
    for (auto& tables : tables_) {
        tables = std::vector<std::atomic<SelectionTable>>(std::size_t{sets.capacity()} + 1);
    }
    sets_.before_publishing(std::bind_front(&SelectionCache::invalidate_set, this));
    fib_.before_changing(std::bind_front(&SelectionCache::invalidate_route, this));
}

SelectionCache::~SelectionCache() {
    sets_.before_publishing(nullptr);
    fib_.before_changing(nullptr);
}

void SelectionCache::turn(std::uint64_t now_ms) {
    if (now_ms < next_turn_ms_) {
        return;
    }
    next_turn_ms_ = now_ms + 1;
    reclaim();
    std::size_t written = 0;
    for (std::uint32_t i = 0; i < kRequestsMax && written < kTableBytesPerTurn;
         ++i, ++next_request_) {
        std::atomic<std::uint32_t>& place = requests_[next_request_ % kRequestsMax];
        if (const std::uint32_t key = place.load(std::memory_order_relaxed); key != 0) {
            const std::optional<std::size_t> bytes = build(key);
            if (!bytes.has_value()) {
                return evict(now_ms);  // the request stays first, so small tables cannot starve it
            }
            place.store(0, std::memory_order_relaxed);
            written += *bytes;
        }
    }
}

SelectionCache::Dependencies& SelectionCache::dependents_near(std::uint32_t entry) noexcept {
    return by_entry_[entry % by_entry_.size()];
}

std::optional<std::size_t> SelectionCache::build(std::uint32_t key) {
    const bool prefers_local = key % 2 != 0;
    const ProviderSet* const set = sets_.read(key / 2);
    if (set == nullptr || !SelectionTable::can_copy(*set, prefers_local) ||
        view(prefers_local).find(key / 2)) {
        return 0;
    }
    const bool local_only = SelectionTable::is_local_only(*set, prefers_local);
    const std::uint32_t rows = SelectionTable::rows_for(*set, local_only);
    const std::size_t lines =
        (SelectionTable::bytes_for(*set, local_only) - 1) / sizeof(RingCell) + 1;
    const std::size_t bytes = malloc_bytes(lines * sizeof(RingCell)) +
                              malloc_bytes(rows * sizeof(Dependency)) + kBookkeepingBytes;
    if (bytes_ + bytes > budget_bytes_) {
        return bytes > budget_bytes_ ? std::optional<std::size_t>(0) : std::nullopt;
    }
    Block& block = published_.emplace_back();
    by_key_[key] = std::prev(published_.end());
    block.memory = std::make_unique_for_overwrite<RingCell[]>(lines);
    block.dependencies.reserve(rows);
    block.bytes = bytes;
    block.key = key;
    block.serves_both = set->totals().local == 0 || set->totals().local == set->totals().count;
    const SelectionTable table = SelectionTable::write(block.memory.get(), *set, local_only, fib_);
    for (const ProviderRoute& route : std::span(table.routes(), rows)) {
        if (route.entry != 0) {
            block.dependencies.push_back({.place = {}, .entry = route.entry, .key = key});
            dependents_near(route.entry).push_back(block.dependencies.back());
        }
    }
    publish(block, table);
    bytes_ += bytes;
    ++counts_.built;
    return bytes;
}

void SelectionCache::evict(std::uint64_t now_ms) {
    if (now_ms >= next_eviction_ms_ && withdrawn_.empty()) {
        next_eviction_ms_ = now_ms + kEvictionIntervalMs;
        counts_.evicted += withdraw(published_.front().key) ? 1 : 0;
    }
}

void SelectionCache::publish(const Block& block, SelectionTable table) noexcept {
    for (const std::uint32_t kind : {0U, 1U}) {
        if (block.serves_both || kind == block.key % 2) {
            tables_[kind][block.key / 2].store(table, std::memory_order_release);
        }
    }
}

// The dependencies stay linked until reclaim(), since one cycle may withdraw all tables.
bool SelectionCache::withdraw(std::uint32_t key) {
    const auto node = by_key_.extract(key);
    if (node.empty()) {
        return false;
    }
    Block& block = *node.mapped();
    publish(block, SelectionTable{});
    block.token = qsbr_.start();
    withdrawn_.splice(withdrawn_.end(), published_, node.mapped());
    return true;
}

void SelectionCache::invalidate_set(std::uint32_t set) {
    for (const bool prefers_local : {false, true}) {
        if (view(prefers_local).find(set) && withdraw(key_of(set, prefers_local))) {
            ++counts_.invalidated;
        }
    }
}

// A dependency of a withdrawn table may take that table's successor along, which is harmless.
void SelectionCache::invalidate_route(std::uint32_t entry) {
    if (published_.empty()) {
        return;
    }
    for (const Dependency* each = dependents_near(entry).first(); each != nullptr;
         each = Dependencies::after(*each)) {
        if (each->entry == entry && withdraw(each->key)) {
            ++counts_.invalidated;
        }
    }
}

void SelectionCache::reclaim() {
    for (const std::size_t before = bytes_;
         before - bytes_ < kTableBytesPerTurn && !withdrawn_.empty() &&
         qsbr_.elapsed(withdrawn_.front().token);
         withdrawn_.pop_front()) {
        for (Dependency& each : withdrawn_.front().dependencies) {
            dependents_near(each.entry).remove(each);
        }
        bytes_ -= withdrawn_.front().bytes;
    }
}

}  // namespace posthaste::routing
