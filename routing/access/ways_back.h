// SPDX-License-Identifier: BSD-3-Clause
// WaysBack: the table of reply permissions, shared lock-free by all lcores. As in a stateful
// firewall, a message from A to B lets B reply even if the access rules deny traffic from B to A.
//
// The table is 8-way set-associative, with one cache line per set. An entry is one atomic word: 36
// bits of keyed hash, a 12-bit expiry time and a 16-bit quota owner. A full set evicts from the
// port with the most entries in the set, within that port from the tenant with the most, and within
// that tenant from the sender with the most, earliest expiry first. A flooding sender therefore
// evicts its own entries.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>

#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/per_worker.h"
#include "routing/base/prefetch.h"

namespace posthaste::routing {

class WaysBack {
  public:
    // Minimum lifetime of a reply permission after it was granted or refreshed.
    static constexpr std::uint32_t kLastsMs = 3'600'000;
    static constexpr std::size_t kEntriesMin = 8;
    static constexpr std::size_t kEntriesMax = std::size_t{1} << 26;

    using Way = std::uint64_t;
    // The port and tenant to which an entry is charged, for fair eviction. See opener().
    using Opener = std::uint16_t;

    // Computes the hash keys (Way) of reply permissions. Small enough for a loop over a burst to
    // keep a copy in registers.
    class Namer {
      public:
        explicit Namer(std::uint64_t secret) noexcept;

        // Key of the permission for `peer` to reply to `beginner`, the agent that sent first.
        [[nodiscard]] Way from_agent(const AgentId& peer, const AgentId& beginner) const noexcept {
            return folded_product(of_id(beginner, keys_[0], keys_[1]),
                                  of_id(peer, keys_[2], keys_[3]));
        }

        // Key of the permission for any agent on `router` to reply to `beginner`, the agent that
        // sent first. That router checks the individual agent.
        [[nodiscard]] Way from_router(std::uint16_t router,
                                      const AgentId& beginner) const noexcept {
            return folded_product(of_id(beginner, keys_[0], keys_[1]), keys_[4] ^ router);
        }

        // Derives from `way` the key of a permission that covers only one conversation. mix()
        // spreads consecutive conversation ids over the table.
        [[nodiscard]] Way within(Way way, std::uint64_t conversation) const noexcept {
            return folded_product(way ^ keys_[4], mix(conversation ^ keys_[5]));
        }

        // Derives from `way` the key of a permission that covers only end-to-end ACKs.
        [[nodiscard]] Way for_reports(Way way) const noexcept { return mix(way ^ keys_[2]); }

        // Key that records a policy redirect of messages from `sender` to `target`.
        [[nodiscard]] Way redirect(const AgentId& sender, const AgentId& target) const noexcept {
            return mix(from_agent(sender, target) ^ keys_[3]);
        }

        // 8-bit hash of a sender's id, by which eviction tells apart senders of one port and
        // tenant.
        [[nodiscard]] std::uint8_t mark_of(const AgentId& sender) const noexcept {
            return static_cast<std::uint8_t>(mix(of_id(sender, keys_[0], keys_[1])));
        }

      private:
        [[nodiscard]] static std::uint64_t of_id(const AgentId& id,
                                                 std::uint64_t first,
                                                 std::uint64_t second) noexcept {
            std::uint64_t half[2];
            std::memcpy(half, id.bytes.data(), sizeof half);
            return folded_product(half[0] ^ first, half[1] ^ second);
        }

        std::array<std::uint64_t, 6> keys_{};
    };

    // Returns the default table size: four entries per agent, and at least 2^21. Load balancing
    // pairs every caller with every provider, so even a small router needs millions.
    [[nodiscard]] static std::size_t entries_for(std::uint32_t agents_max) noexcept;

    // Returns the memory use of a full table, in bytes.
    [[nodiscard]] static std::size_t bytes_for(std::size_t entries) noexcept;

    // `entries` is rounded up to a power of two. Pages are committed on first write. Returns null
    // if mmap() fails.
    [[nodiscard]] static std::unique_ptr<WaysBack> create(std::size_t entries,
                                                          std::uint64_t secret);
    ~WaysBack();
    WaysBack(const WaysBack&) = delete;
    WaysBack& operator=(const WaysBack&) = delete;

    // Returns the owner to which a new entry is charged for fair eviction. `place`: the ingress
    // port (below 64), or 64 plus the number of the router that relayed the message. Permissions
    // for a single conversation are charged separately, since there may be many more of them.
    [[nodiscard]] static Opener opener(unsigned place,
                                       unsigned tenant,
                                       bool within_conversation) noexcept {
        const unsigned folded = place < 64 ? place : 64 + place % 64;
        return static_cast<Opener>(folded << kPlaceShift | (tenant & 0xff) << 1 |
                                   (within_conversation ? 1 : 0));
    }

    // --- any thread ---

    [[nodiscard]] const Namer& namer() const noexcept { return namer_; }

    void prefetch(Way way) const noexcept { prefetch_line(words_ + (way & mask_)); }

    void prefetch_for_opening(Way way) const noexcept {
        prefetch(way);
        prefetch_line(marks() + (way & mask_));
    }

    [[nodiscard]] bool is_open(Way way, std::uint32_t now_ms) const noexcept {
        const std::uint64_t word = load(way & mask_);
        return (is_of(word, way) && ticks_left(word, now_ms) > 0) || is_open_beside(way, now_ms);
    }

    // Grants or refreshes a reply permission. Expiry times have a resolution of 16 s, so refreshing
    // writes to an entry at most that often.
    void open(Way way,
              Opener by,
              std::uint32_t now_ms,
              const AgentId& sender = {},
              unsigned worker = 0) noexcept {
        const std::uint64_t wanted = word_of(way, by, now_ms);
        if (load(way & mask_) != wanted) {
            put(way, wanted, now_ms, sender, worker);
        }
    }

    [[nodiscard]] std::size_t capacity() const noexcept { return mask_ + 1; }

    // Entries in use, including expired ones that sweep() has not cleared yet.
    [[nodiscard]] std::uint64_t used() const noexcept;

    // Permissions evicted before they expired.
    [[nodiscard]] std::uint64_t replaced() const noexcept {
        return inserts_.sum([](const Inserts& own) { return own.replaced.load(); });
    }

    // Number of permissions that were evicted within two 16 s clock ticks (at most 33 s) of being
    // granted or refreshed. The requests that they belonged to may still have been pending.
    [[nodiscard]] std::uint64_t evicted_young() const noexcept {
        return inserts_.sum([](const Inserts& own) { return own.evicted_young.load(); });
    }

    // --- control thread ---

    // Clears the expired permissions among the next `entries`. Expiry times wrap around, so each
    // entry must be swept within eight hours.
    void sweep(std::size_t entries, std::uint32_t now_ms) noexcept;

  private:
    static constexpr std::size_t kLineEntries = 8;
    static constexpr std::size_t kEntryBytes = 9;  // a 64-bit word and an 8-bit sender hash
    static constexpr unsigned kMarkBits = 8;
    static constexpr unsigned kPlaceShift = 9;  // bit offset of the port or router in an Opener
    static constexpr unsigned kEndShift = 16;
    static constexpr unsigned kEndBits = 12;
    static constexpr unsigned kHashShift = kEndShift + kEndBits;
    static constexpr unsigned kTickShift = 14;  // expiry times count ticks of 2^14 ms, about 16 s
    static constexpr std::uint32_t kLastsTicks = (kLastsMs >> kTickShift) + 2;
    static_assert(kEntriesMax <= std::size_t{1} << kHashShift);

    WaysBack(std::uint64_t* words, std::size_t entries, std::uint64_t secret) noexcept
        : words_(words), mask_(entries - 1), namer_(secret) {}

    [[nodiscard]] std::uint64_t load(std::size_t at) const noexcept {
        return std::atomic_ref<std::uint64_t>(words_[at]).load(std::memory_order_relaxed);
    }

    // Returns the hash bits that an entry stores. The top bit is set, so no entry in use is 0.
    [[nodiscard]] static std::uint64_t hash_part(Way way) noexcept {
        return (way | std::uint64_t{1} << 63) >> kHashShift;
    }

    [[nodiscard]] static bool is_of(std::uint64_t word, Way way) noexcept {
        return word >> kHashShift == hash_part(way);
    }

    [[nodiscard]] static std::uint64_t word_of(Way way, Opener by, std::uint32_t now_ms) noexcept {
        const std::uint32_t end = ((now_ms >> kTickShift) + kLastsTicks) % (1U << kEndBits);
        return hash_part(way) << kHashShift | end << kEndShift | by;
    }

    // Returns the 16 s ticks until the nonempty entry `word` expires; 0 or less if it has expired.
    [[nodiscard]] static int ticks_left(std::uint64_t word, std::uint32_t now_ms) noexcept {
        const auto left = static_cast<std::uint32_t>(word >> kEndShift) - (now_ms >> kTickShift);
        return static_cast<std::int32_t>(left << (32 - kEndBits)) >> (32 - kEndBits);
    }

    [[nodiscard]] bool is_open_beside(Way way, std::uint32_t now_ms) const noexcept;
    void put(Way way,
             std::uint64_t wanted,
             std::uint32_t now_ms,
             const AgentId& sender,
             unsigned worker) noexcept;
    [[nodiscard]] std::size_t victim(const std::array<std::uint64_t, kLineEntries>& line,
                                     std::size_t home,
                                     std::uint32_t by,
                                     std::uint32_t now_ms) const noexcept;

    // One 8-bit sender hash (mark_of()) per entry, stored after the array of 64-bit entries. Only
    // the insertion of a new permission reads or writes these hashes.
    [[nodiscard]] std::uint8_t* marks() const noexcept {
        return reinterpret_cast<std::uint8_t*>(words_ + capacity());
    }

    [[nodiscard]] std::atomic_ref<std::uint8_t> mark(std::size_t at) const noexcept {
        return std::atomic_ref<std::uint8_t>(marks()[at]);
    }

    struct Inserts {
        std::atomic<std::uint64_t> filled;
        std::atomic<std::uint64_t> replaced;
        std::atomic<std::uint64_t> evicted_young;
    };

    std::uint64_t* words_;
    std::size_t mask_;
    Namer namer_;
    PerWorker<Inserts> inserts_;
    std::atomic<std::uint64_t> cleared_{0};
    std::size_t swept_ = 0;
};

}  // namespace posthaste::routing
