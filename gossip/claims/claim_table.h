// SPDX-License-Identifier: BSD-3-Clause
// ClaimTable: hash table with the records of all keyspaces. Control thread only.
//
// All records of an agent are in one chain, whichever router wrote them. The hash is keyed,
// since agents choose their ids. A slot's number is valid until the slot is erased.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "gossip/claims/record.h"
#include "routing/base/linear_buckets.h"
#include "routing/base/number_set.h"
#include "routing/base/prefetch.h"
#include "routing/lookup/key_hash.h"

namespace posthaste::gossip::claims {

inline constexpr std::uint32_t kNoSlot = 0xffff'ffff;

struct Slot {
    routing::AgentId key;
    std::uint64_t version = 0;
    std::uint64_t since = 0;  // withdrawn records: when this store got the withdrawal
    std::uint32_t epoch = 0;  // withdrawn records: the previous one in the list
    // Capability sets: number of claims in the keyspace that use it. Withdrawn records: the next
    // one in the list.
    std::uint32_t mobility = 0;
    std::uint32_t set = 0;   // of CapabilitySets
    std::uint16_t load = 0;  // per mille
    std::uint16_t queue = 0;
    std::uint32_t chain = kNoSlot;   // next slot of the bucket, or of the free list
    std::uint32_t before = kNoSlot;  // previous slot of the keyspace, by version
    std::uint32_t after = kNoSlot;
    std::uint16_t keyspace = 0;
    RecordKind kind : 6;
    std::uint8_t subscribes : 1 = 0;
    std::uint8_t has_new_load : 1 = 0;  // the load has changed since the record was written
    std::uint8_t state : 2 = 0;
    std::uint8_t sticky : 1 = 0;
    std::uint8_t multi : 1 = 0;
    std::uint8_t gone : 1 = 0;
    std::uint8_t extended : 1 = 0;
    std::uint8_t reports_outages : 1 = 0;
    std::uint8_t silent : 1 = 0;  // see Winner
    routing::Fingerprint owner{};
    std::uint64_t tenant = 0;
};

static_assert(sizeof(Slot) == 88);

class ClaimTable {
  public:
    ClaimTable(std::uint32_t slots_max, const routing::KeyHash::Key& key);

    [[nodiscard]] Slot& operator[](std::uint32_t slot) noexcept { return slots_[slot]; }

    [[nodiscard]] const Slot& operator[](std::uint32_t slot) const noexcept { return slots_[slot]; }

    // There must be room. Sets key and keyspace; all else is as in a new Slot.
    [[nodiscard]] std::uint32_t insert(const routing::AgentId& key, std::uint16_t keyspace);
    void erase(std::uint32_t slot) noexcept;
    [[nodiscard]] std::uint32_t find(const routing::AgentId& key,
                                     std::uint16_t keyspace) const noexcept;
    // Prefetches the records of up to kPrefetchMax keys. Writes the slot where each record may be,
    // or kNoSlot.
    static constexpr std::size_t kPrefetchMax = 32;
    void prefetch(std::span<const routing::AgentId* const> keys,
                  std::uint32_t* slots) const noexcept;

    void prefetch(std::uint32_t slot) const noexcept { routing::prefetch_line(&slots_[slot]); }

    // Iterates over an agent's records. kNoSlot: no more.
    [[nodiscard]] std::uint32_t first(const routing::AgentId& key) const noexcept;
    [[nodiscard]] std::uint32_t next(std::uint32_t slot) const noexcept;

    [[nodiscard]] const routing::KeyHash& hash() const noexcept { return hash_; }

    [[nodiscard]] std::uint32_t used() const noexcept { return used_; }

    [[nodiscard]] std::uint32_t room() const noexcept { return slots_max_ - used_; }

    [[nodiscard]] std::uint32_t slots_max() const noexcept { return slots_max_; }

    // Slots that the caller has marked. A mark is for the key: erase() moves it to another record
    // of the same key, if there is one.
    [[nodiscard]] routing::NumberSet& marked(std::size_t mark) noexcept { return marks_[mark]; }

    [[nodiscard]] const routing::NumberSet& marked(std::size_t mark) const noexcept {
        return marks_[mark];
    }

    // Memory of slots and buckets. It is reused, never freed.
    [[nodiscard]] std::size_t bytes() const noexcept { return slots_.bytes() + heads_.bytes(); }

  private:
    [[nodiscard]] std::uint32_t hash_of(const routing::AgentId& key,
                                        std::uint16_t keyspace) const noexcept;
    [[nodiscard]] std::uint32_t with_key(const routing::AgentId& key,
                                         std::uint32_t slot) const noexcept;
    void split();

    static constexpr std::size_t kMarks = 2;

    std::uint32_t slots_max_;
    routing::KeyHash hash_;
    routing::Chunked<Slot> slots_;
    routing::LinearBuckets<std::uint32_t> heads_{kNoSlot};
    std::uint32_t free_ = kNoSlot;
    std::uint32_t used_ = 0;
    std::array<routing::NumberSet, kMarks> marks_;
};

}  // namespace posthaste::gossip::claims
