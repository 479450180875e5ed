// SPDX-License-Identifier: BSD-3-Clause
// FlowJournal: the newest sticky conversations and their providers, in a ring. Owned by one lcore.
//
// A sticky choice needs memory only when its provider drains. Appending a record costs less than an
// entry in the FlowCache, and displaces none. Records with the same bits of the hash form a chain,
// newest first. So a conversation is found without a pass over the ring, which would stall the
// lcore for a millisecond.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "routing/base/prefetch.h"

namespace posthaste::routing {

class FlowJournal {
  public:
    static constexpr std::uint32_t kNone = 0xffffffff;  // no agent slot
    static constexpr std::size_t kBytesPerRecord = 16;  // with the head of one chain

    // `records` is a power of two, at most 2^24.
    explicit FlowJournal(std::size_t records)
        : mask_(static_cast<std::uint32_t>(records - 1)), heads_(records), records_(records) {}

    void prefetch(std::uint64_t hash) const noexcept { prefetch_line(&heads_[chain_of(hash)]); }

    // Whether the conversation is the newest of its chain. It compares only some bits of the hash.
    [[nodiscard]] bool seems_recent(std::uint64_t hash) const noexcept {
        return (heads_[chain_of(hash)] ^ static_cast<std::uint32_t>(hash)) <= mask_;
    }

    // Overwrites the oldest record.
    void append(std::uint64_t hash, std::uint32_t agent_slot) noexcept {
        const auto tag = static_cast<std::uint32_t>(hash);
        const auto at = static_cast<std::uint32_t>(appended_++ & mask_);
        std::uint32_t& head = heads_[chain_of(hash)];
        const Record record{tag, agent_slot, head};
        head = (tag & ~mask_) | at;
        records_[at] = record;
        prefetch_line(&records_[(at + 32) & mask_]);
    }

    // The agent slot in the conversation's newest record, or kNone. A chain ends at a record that
    // was overwritten, which is younger than the one before it.
    [[nodiscard]] std::uint32_t find(std::uint64_t hash) const noexcept {
        std::uint32_t link = heads_[chain_of(hash)];
        for (unsigned step = 0; step < kChainMax; ++step) {
            const Record& record = records_[link & mask_];
            if (record.tag == static_cast<std::uint32_t>(hash)) {
                return record.agent_slot;
            }
            if (age_of(record.older) <= age_of(link)) {
                break;
            }
            link = record.older;
        }
        return kNone;
    }

    [[nodiscard]] std::uint64_t size() const noexcept {
        return std::min<std::uint64_t>(appended_, records_.size());
    }

  private:
    static constexpr unsigned kChainMax = 32;  // the mean is 1

    struct Record {
        std::uint32_t tag = 0;  // lower half of the hash
        std::uint32_t agent_slot = kNone;
        std::uint32_t older = 0;  // the head of the chain before this record
    };

    [[nodiscard]] std::size_t chain_of(std::uint64_t hash) const noexcept {
        return hash >> 32 & mask_;
    }

    [[nodiscard]] std::uint64_t age_of(std::uint32_t link) const noexcept {
        return (appended_ - 1 - link) & mask_;
    }

    std::uint32_t mask_;
    std::uint64_t appended_ = 0;
    std::vector<std::uint32_t> heads_;  // the place of a record, and above it bits of its tag
    std::vector<Record> records_;
};

}  // namespace posthaste::routing
