// SPDX-License-Identifier: BSD-3-Clause
// WaysBack: who has sent to whom, so that answers can pass an access rule. All lcores share one.
//
// An entry is one atomic word: a keyed hash of the way, the time at which it ends, and who has
// opened it. Eight entries share a cache line. If all eight are in use, a new one replaces the
// oldest of the port that has most of them, there of the tenant, and there of the sender that has
// most. So a flood replaces its own entries.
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
    static constexpr std::uint32_t kLastsMs = 3'600'000;  // after the last frame that opened it
    static constexpr std::size_t kEntriesMin = 8;
    static constexpr std::size_t kEntriesMax = std::size_t{1} << 26;

    using Way = std::uint64_t;
    // Whose share an entry counts for.
    using Opener = std::uint16_t;

    // Hashes ways. It is small, so that a loop can keep a copy in registers.
    class Namer {
      public:
        explicit Namer(std::uint64_t secret) noexcept;

        // The way from the agent `peer` to the agent that has begun.
        [[nodiscard]] Way from_agent(const AgentId& peer, const AgentId& beginner) const noexcept {
            return folded_product(of_id(beginner, keys_[0], keys_[1]),
                                  of_id(peer, keys_[2], keys_[3]));
        }

        // The same from all agents of another router, which tells them apart itself.
        [[nodiscard]] Way from_router(std::uint16_t router,
                                      const AgentId& beginner) const noexcept {
            return folded_product(of_id(beginner, keys_[0], keys_[1]), keys_[4] ^ router);
        }

        // The same within one conversation. Without mix(), numbers in a row would share lines.
        [[nodiscard]] Way within(Way way, std::uint64_t conversation) const noexcept {
            return folded_product(way ^ keys_[4], mix(conversation ^ keys_[5]));
        }

        // The same for reports only.
        [[nodiscard]] Way for_reports(Way way) const noexcept { return mix(way ^ keys_[2]); }

        // Open while a policy redirects messages of the sender to the target.
        [[nodiscard]] Way redirect(const AgentId& sender, const AgentId& target) const noexcept {
            return mix(from_agent(sender, target) ^ keys_[3]);
        }

        // Tells the senders of one Opener apart.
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

    // The default for a router with room for so many agents. Load balancing pairs every caller with
    // every provider, so even a small router needs millions.
    [[nodiscard]] static std::size_t entries_for(std::uint32_t agents_max) noexcept;

    // The memory of a full table.
    [[nodiscard]] static std::size_t bytes_for(std::size_t entries) noexcept;

    // `entries` is rounded up to a power of two. Pages take memory once they are written to. Null:
    // there is no address space.
    [[nodiscard]] static std::unique_ptr<WaysBack> create(std::size_t entries,
                                                          std::uint64_t secret);
    ~WaysBack();
    WaysBack(const WaysBack&) = delete;
    WaysBack& operator=(const WaysBack&) = delete;

    // `place`: a port below 64, or 64 plus the number of a router. Ways within a conversation have
    // a share of their own, since there may be many more of them.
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

    // Writes at most once in a tick for a way that is open.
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

    // With those that have ended since their last sweep().
    [[nodiscard]] std::uint64_t used() const noexcept;

    // Ways that had to make room before their end.
    [[nodiscard]] std::uint64_t replaced() const noexcept {
        return inserts_.sum([](const Inserts& own) { return own.replaced.load(); });
    }

    // Those of them that a frame had opened or renewed in this tick or the one before: less than
    // 16 to 33 s ago. Their calls may still have been pending.
    [[nodiscard]] std::uint64_t evicted_young() const noexcept {
        return inserts_.sum([](const Inserts& own) { return own.evicted_young.load(); });
    }

    // --- control thread ---

    // Clears ended ways among the next `entries`. Times repeat, so each entry needs this within
    // eight hours.
    void sweep(std::size_t entries, std::uint32_t now_ms) noexcept;

  private:
    static constexpr std::size_t kLineEntries = 8;
    static constexpr std::size_t kEntryBytes = 9;  // a word and a mark
    static constexpr unsigned kMarkBits = 8;
    static constexpr unsigned kPlaceShift = 9;  // within an Opener
    static constexpr unsigned kEndShift = 16;
    static constexpr unsigned kEndBits = 12;
    static constexpr unsigned kHashShift = kEndShift + kEndBits;
    static constexpr unsigned kTickShift = 14;  // a tick has 16 s
    static constexpr std::uint32_t kLastsTicks = (kLastsMs >> kTickShift) + 2;
    static_assert(kEntriesMax <= std::size_t{1} << kHashShift);

    WaysBack(std::uint64_t* words, std::size_t entries, std::uint64_t secret) noexcept
        : words_(words), mask_(entries - 1), namer_(secret) {}

    [[nodiscard]] std::uint64_t load(std::size_t at) const noexcept {
        return std::atomic_ref<std::uint64_t>(words_[at]).load(std::memory_order_relaxed);
    }

    // The highest bit is set, so that no word in use is 0.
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

    // For a word in use. Not above 0: it has ended.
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

    // The marks of the senders lie behind all words. Only a new way reads or writes them.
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
