// SPDX-License-Identifier: BSD-3-Clause
// FlowCache: remembers which provider a conversation with a capability uses, and its next hop.
//
// Owned by one lcore. Set-associative: a set has two lines of 64 bytes and holds four
// conversations. Each has a tag of 32 hash bits, the agent slot of its provider, and the next hop
// of its last frame. Two conversations with the same tag and set are taken for one; the chance is
// 2^-30 per lookup, and the second then goes to the provider of the first.
//
// Replacement protects conversations that continue from floods of single frames. A new conversation
// enters at the third place and moves the one there to the last. Only a conversation that is used
// again moves to the front. The first two places lie in the first line and are not reordered at
// each use. No conversation that was used within the last two changes of its set is displaced.
// Entries do not expire: the caller checks whether they are still valid.
//
// While most conversations are new, the fast path appends sticky ones to a FlowJournal instead. A
// record is replayed into the sets when its conversation continues, or meets a draining provider.
#pragma once

#include <emmintrin.h>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>

#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/prefetch.h"
#include "routing/capability/flow_journal.h"
#include "routing/frame/next_hop.h"

namespace posthaste::routing {

// Statistics, counted by the cache and published by its owner.
struct FlowCacheStats {
    std::uint64_t kept = 0;       // new, or with another provider than before
    std::uint64_t hit = 0;        // found
    std::uint64_t displaced = 0;  // displaced by another conversation
    std::uint64_t held = 0;       // gauge: conversations in the sets
};

class FlowCache {
  public:
    static constexpr std::uint32_t kNone = FlowJournal::kNone;  // no agent slot

    // The next hop of a conversation's last frame. `validity_tag` is a fingerprint of everything
    // that this decision depended on: while it is unchanged, the next frame takes the same way. The
    // caller computes and compares it.
    struct Entry {
        std::uint32_t entry = 0;  // number of a Fib entry, 1 .. kNumberMax
        std::uint32_t set = 0;    // number of a ProviderSet, up to kNumberMax
        std::uint32_t validity_tag = 0;
        // short hash of the recipient's id, below kMarks; excludes most other senders cheaply
        std::uint32_t mark = 0;
        NextHop to = NextHop::not_inlined();
    };

    static constexpr unsigned kMarks = 32;
    static constexpr std::uint32_t kNumberMax = (1U << 27) - 1;

    // A few bits of the agent's id. Agents with different marks are different.
    [[nodiscard]] static std::uint32_t mark_of(const AgentId& agent) noexcept {
        return agent.bytes.back() % kMarks;
    }

    // An Entry in 24 bytes, so that two entries and the tags fill a line.
    class PackedEntry {
      public:
        // 0: the entry is empty.
        [[nodiscard]] std::uint32_t entry() const noexcept { return entry_ & kNumberMax; }

        [[nodiscard]] std::uint32_t set() const noexcept { return set_ & kNumberMax; }

        [[nodiscard]] std::uint32_t validity_tag() const noexcept { return validity_tag_; }

        [[nodiscard]] std::uint32_t mark() const noexcept { return set_ >> kNumberBits; }

        [[nodiscard]] std::uint32_t where() const noexcept { return entry_ >> kNumberBits; }

        [[nodiscard]] NextHop to() const noexcept { return NextHop::of(words_, where()); }

        void write(const Entry& way) noexcept {
            set_ = way.set | way.mark << kNumberBits;
            validity_tag_ = way.validity_tag;
            words_ = way.to.words();
            entry_ = way.entry | way.to.where() << kNumberBits;
        }

        void clear() noexcept { entry_ = 0; }

      private:
        static constexpr unsigned kNumberBits = 27;

        std::uint32_t set_ = 0;  // upper bits: mark()
        std::uint32_t validity_tag_ = 0;
        std::array<std::uint32_t, NextHop::kWords> words_{};
        std::uint32_t entry_ = 0;  // upper bits: NextHop::where()
    };

    // Has room for at least `entries` conversations, rounded up to a power of two sets of four.
    // Allocates all memory, 40 bytes each. Conversations are assigned to sets by the seed: if it is
    // secret, remote senders cannot choose which conversations they displace.
    explicit FlowCache(std::size_t entries, std::uint64_t seed = 0);

    // Memory of a cache with room for `entries` conversations.
    [[nodiscard]] static std::size_t planned_bytes(std::size_t entries) noexcept;

    // The hash for prefetch(), recall() and note(). Compute it once per key.
    [[nodiscard]] std::uint64_t hash(std::uint64_t key) const noexcept {
        return folded_product(key ^ seed_, factor_);
    }

    // Xor it into a key, to keep the conversations of an `owner` apart from all others. It is
    // secret, and 0 for owner 0.
    [[nodiscard]] std::uint64_t salt_of(std::uint16_t owner) const noexcept {
        return owner * factor_;
    }

    void prefetch(std::uint64_t hash) const noexcept {
        const Set& set = set_of(hash);
        prefetch_line(&set);
        prefetch_line(reinterpret_cast<const char*>(&set) + 64);
    }

    // The provider's agent slot, or kNone.
    [[nodiscard]] std::uint32_t find(std::uint64_t key) noexcept;

    // False: find() would return kNone for the key with this hash.
    [[nodiscard]] bool may_know(std::uint64_t hash) const noexcept {
        return place_of(set_of(hash), static_cast<std::uint32_t>(hash)) != kPlaces ||
               (journal_.size() != 0 && journal_.seems_recent(hash));
    }

    // Whether the conversation uses this provider. Unlike find(), it searches the whole journal.
    [[nodiscard]] bool uses(std::uint64_t key, std::uint32_t agent_slot) noexcept;

    // Stores the provider's agent slot for a conversation. If it was another agent slot, the cached
    // next hop is discarded. `agent_slot` must not be kNone.
    void keep(std::uint64_t key, std::uint32_t agent_slot) noexcept {
        const std::uint64_t hashed = hash(key);
        const auto tag = static_cast<std::uint32_t>(hashed);
        Set& set = set_of(hashed);
        const unsigned place = place_of(set, tag);
        if (place < kUnordered && set.agent_slot[place] == agent_slot) {
            return;
        }
        keep_in(set, place, tag, agent_slot);
    }

    // The cached next hop for the key with this hash, or null. Valid until the next call for any
    // key. Counts as use for replacement, but not as a hit: see confirm().
    [[nodiscard]] const PackedEntry* recall(std::uint64_t hash) noexcept {
        Set& set = set_of(hash);
        const unsigned place = place_of(set, static_cast<std::uint32_t>(hash));
        if (place == kPlaces || set.way[place].entry() == 0) {
            return nullptr;
        }
        return &set.way[place < kUnordered ? place : put_first(set, place)];
    }

    // Stores the next hop of a conversation. Does nothing unless the conversation is stored with
    // this agent slot.
    void note(std::uint64_t hash, std::uint32_t agent_slot, const Entry& way) noexcept;

    // As keep() and then note().
    void store(std::uint64_t hash, std::uint32_t agent_slot, const Entry& way) noexcept {
        const auto tag = static_cast<std::uint32_t>(hash);
        Set& set = set_of(hash);
        unsigned place = place_of(set, tag);
        if (place == kPlaces && set.agent_slot[kPlaces - 1] != kNone) [[likely]] {
            ++stats_.kept;
            ++stats_.displaced;
            place = enter(set, tag, agent_slot);
        } else {
            place = keep_in(set, place, tag, agent_slot);
        }
        set.way[place].write(way);
    }

    // Whether three of four messages in the last count began a conversation.
    [[nodiscard]] bool prefers_journal() const noexcept { return prefers_journal_; }

    void count_messages(std::uint64_t count) noexcept {
        messages_ += count;
        if (messages_ >= kMessagesCounted) [[unlikely]] {
            const std::uint64_t begun = stats_.kept - std::exchange(kept_before_, stats_.kept);
            prefers_journal_ = 4 * begun > 3 * std::exchange(messages_, 0);
        }
    }

    void prefetch_journal(std::uint64_t hash) const noexcept { journal_.prefetch(hash); }

    // Appends a conversation to the journal. False: it continues, and needs replay() instead.
    [[nodiscard]] bool journal(std::uint64_t hash, std::uint32_t agent_slot) noexcept {
        if (journal_.seems_recent(hash)) [[unlikely]] {
            return false;
        }
        journal_.append(hash, agent_slot);
        ++stats_.kept;
        return true;
    }

    // Stores a conversation of the journal among those that continue, and counts a hit.
    void replay(std::uint64_t hash, std::uint32_t agent_slot) noexcept;

    // Conversations in the sets and in the journal, up to capacity().
    [[nodiscard]] std::uint64_t held() const noexcept {
        return std::min<std::uint64_t>(stats_.held + journal_.size(), capacity());
    }

    // Counts `count` results of recall() that were still valid as hits.
    void confirm(std::uint64_t count) noexcept { stats_.hit += count; }

    [[nodiscard]] const FlowCacheStats& stats() const noexcept { return stats_; }

    [[nodiscard]] std::size_t capacity() const noexcept { return sets_count_ * kPlaces; }

    [[nodiscard]] std::size_t memory_bytes() const noexcept { return planned_bytes(capacity()); }

  private:
    static constexpr std::size_t kPlaces = 4;
    static constexpr unsigned kUnordered = 2;  // places that are not reordered at each use
    static constexpr unsigned kEntrance = 2;   // place of a new conversation
    // Records of the journal for each set. In a set, too, a new conversation outlasts two others.
    static constexpr std::size_t kRecords = kPlaces - kEntrance;
    static constexpr std::uint64_t kMessagesCounted = 1'024;

    using Row = std::array<std::uint32_t, kPlaces>;

    struct alignas(128) Set {
        Row tag{};
        std::array<PackedEntry, kPlaces> way{};
        Row agent_slot{kNone, kNone, kNone, kNone};  // kNone: free, and so are all places after it
    };

    static_assert(sizeof(PackedEntry) == 24 && sizeof(Set) == 128);

    struct FreeSets {
        void operator()(Set* sets) const noexcept {
            ::operator delete (sets, std::align_val_t{alignof(Set)});
        }
    };

    [[nodiscard]] static std::size_t sets_for(std::size_t entries) noexcept;

    [[nodiscard]] Set& set_of(std::uint64_t hash) const noexcept {
        return sets_[hash >> 32 & (sets_count_ - 1)];
    }

    // The place with this tag, or kPlaces. A free place may match, too; it has no agent slot and no
    // entry.
    [[nodiscard]] static unsigned place_of(const Set& set, std::uint32_t tag) noexcept {
        const __m128i asked = _mm_set1_epi32(static_cast<int>(tag));
        const __m128i held = _mm_load_si128(reinterpret_cast<const __m128i*>(set.tag.data()));
        const int mask = _mm_movemask_ps(_mm_castsi128_ps(_mm_cmpeq_epi32(held, asked)));
        return static_cast<unsigned>(std::countr_zero(static_cast<unsigned>(mask) | 1U << kPlaces));
    }

    // Puts a conversation at kEntrance, without an entry, and the one there at the last place.
    // Returns kEntrance.
    static unsigned enter(Set& set, std::uint32_t tag, std::uint32_t agent_slot) noexcept {
        set.tag[kPlaces - 1] = std::exchange(set.tag[kEntrance], tag);
        set.way[kPlaces - 1] = set.way[kEntrance];
        set.way[kEntrance].clear();
        set.agent_slot[kPlaces - 1] = std::exchange(set.agent_slot[kEntrance], agent_slot);
        return kEntrance;
    }

    // Moves the entry at `from` to the first place, and those before it back by one. Returns 0.
    static unsigned put_first(Set& set, unsigned from) noexcept;
    // Returns the new place.
    unsigned keep_in(Set& set,
                     unsigned place,
                     std::uint32_t tag,
                     std::uint32_t agent_slot) noexcept;

    std::size_t sets_count_;
    std::uint64_t seed_;
    std::uint64_t factor_;  // odd, derived from the seed
    std::unique_ptr<Set[], FreeSets> sets_;
    FlowCacheStats stats_;
    FlowJournal journal_;
    bool prefers_journal_ = false;
    std::uint64_t messages_ = 0;     // of the present count
    std::uint64_t kept_before_ = 0;  // when it began
};

}  // namespace posthaste::routing
