// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/claim_table.h"

#include <array>
#include <utility>

#include "routing/base/check.h"

namespace posthaste::gossip::claims {

ClaimTable::ClaimTable(std::uint32_t slots_max, const routing::KeyHash::Key& key)
    : slots_max_(slots_max), hash_(key) {}

// Every router may have a record of the same capability set, and each has one with end_key(). In
// one chain they would make a search as long as there are routers. So only some keyspaces share a
// chain for such a key. prefetch() knows the chain of the first ones.
std::uint32_t ClaimTable::hash_of(const routing::AgentId& key,
                                  std::uint16_t keyspace) const noexcept {
    constexpr std::uint32_t kKeyspacesInChain = 8;
    const auto hash = static_cast<std::uint32_t>(hash_.hash(key));
    return keyspace < kKeyspacesInChain || key_fits(RecordKind::claim, key)
               ? hash
               : hash + keyspace / kKeyspacesInChain;
}

std::uint32_t ClaimTable::insert(const routing::AgentId& key, std::uint16_t keyspace) {
    CHECK(used_ < slots_max_);
    if (used_ >= heads_.size()) {
        split();
    }
    std::uint32_t slot = free_;
    if (slot == kNoSlot) {
        slot = slots_.size();
        slots_.push_back({});
    } else {
        free_ = slots_[slot].chain;
    }
    std::uint32_t& head = heads_.of(hash_of(key, keyspace));
    Slot& made = slots_[slot];
    made = {};
    made.key = key;
    made.keyspace = keyspace;
    made.chain = head;
    head = slot;
    ++used_;
    return slot;
}

void ClaimTable::erase(std::uint32_t slot) noexcept {
    std::uint32_t* link = &heads_.of(hash_of(slots_[slot].key, slots_[slot].keyspace));
    while (*link != slot) {
        CHECK(*link != kNoSlot);
        link = &slots_[*link].chain;
    }
    *link = slots_[slot].chain;
    for (routing::NumberSet& marked : marks_) {
        if (!marked.contains(slot)) {
            continue;
        }
        marked.erase(slot);
        if (const std::uint32_t other = first(slots_[slot].key); other != kNoSlot) {
            marked.insert(other);
        }
    }
    slots_[slot].chain = free_;
    free_ = slot;
    --used_;
}

void ClaimTable::prefetch(std::span<const routing::AgentId* const> keys,
                          std::uint32_t* slots) const noexcept {
    CHECK(keys.size() <= kPrefetchMax);
    std::array<std::uint64_t, kPrefetchMax> hashes;
    hash_.hash_bulk(keys, hashes.data());
    for (std::size_t i = 0; i < keys.size(); ++i) {
        routing::prefetch_line(&heads_.of(hashes[i]));
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
        slots[i] = heads_.of(hashes[i]);
        if (slots[i] != kNoSlot) {
            prefetch(slots[i]);
        }
    }
}

std::uint32_t ClaimTable::with_key(const routing::AgentId& key, std::uint32_t slot) const noexcept {
    while (slot != kNoSlot && slots_[slot].key != key) {
        slot = slots_[slot].chain;
    }
    return slot;
}

std::uint32_t ClaimTable::first(const routing::AgentId& key) const noexcept {
    return with_key(key, heads_.of(hash_of(key, 0)));
}

std::uint32_t ClaimTable::next(std::uint32_t slot) const noexcept {
    return with_key(slots_[slot].key, slots_[slot].chain);
}

std::uint32_t ClaimTable::find(const routing::AgentId& key, std::uint16_t keyspace) const noexcept {
    std::uint32_t slot = with_key(key, heads_.of(hash_of(key, keyspace)));
    while (slot != kNoSlot && slots_[slot].keyspace != keyspace) {
        slot = next(slot);
    }
    return slot;
}

void ClaimTable::split() {
    for (std::uint32_t slot = heads_.split(); slot != kNoSlot;) {
        const std::uint32_t rest = slots_[slot].chain;
        const std::uint32_t hash = hash_of(slots_[slot].key, slots_[slot].keyspace);
        slots_[slot].chain = std::exchange(heads_.of(hash), slot);
        slot = rest;
    }
}

}  // namespace posthaste::gossip::claims
