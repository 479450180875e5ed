// SPDX-License-Identifier: BSD-3-Clause
// RouteTable: hash table from agent id to the number of its Fib entry and its next hop. A hit reads
// one cache line. One writer (control thread), any number of lock-free readers. Ids that do not fit
// are found in the rte_hash behind it (routing/lookup/fib_index.h), which holds all ids.
//
// A line is 64 bytes and holds two ids (route_line.h). An id lies in one of the kGroup lines around
// its home line, nearest first by exclusive or. The first neighbour is the other half of the same
// 128 bytes, which the prefetchers of Intel and AMD fetch together. An overflow bit tells that ids
// of this home lie in another line. Where it is not set, an id lies in its home line or nowhere, so
// a miss reads one line, too.
//
// The table is the route cache. A full table has room for every route. A partial table holds only
// the ids that were admitted (cache_admission.h), each in its home line.
//
// Readers need no lock:
// - The writer stores a slot's number (release) after its id; readers load the number (acquire)
//   before the id. Number 0 marks an empty slot. A freed slot is reused only after a grace period.
//   So a reader that saw a number reads the complete id that belongs to it.
// - Ids never move between slots, so a reader cannot miss one on the way.
// - A next hop is changed in place. During the change the slot is marked as not inlined; afterwards
//   it has another number, since Fib entries are replaced as well. So a reader that finds the same
//   number before and after it copied the next hop has the right one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/prefetch.h"
#include "routing/base/qsbr_domain.h"
#include "routing/frame/next_hop.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/route_line.h"

namespace posthaste::routing {

class RouteTable {
  public:
    static constexpr std::uint32_t kNone = RouteLine::kNone;  // not in the table
    static constexpr std::uint32_t kInOverflow = ~0U;  // not stored here; rte_hash may have it
    static constexpr std::uint32_t kNumberMax = RouteLine::kNumberMax;
    static constexpr unsigned kSlots = RouteLine::kSlots;
    static constexpr std::uint32_t kGroup = 8;  // lines an id may lie in, its home line included
    static constexpr std::size_t kAlignment = kGroup * sizeof(RouteLine);

    enum class Isa : std::uint8_t { scalar, avx2 };  // instruction set of the probe
    // wanted: compute the hashes. given: they are known. announced: known, and prefetch() was
    // called for each.
    enum class Hashes : std::uint8_t { wanted, given, announced };

    // `capacity`: the most ids at once, at least 1. `hash` must be the function that computes all
    // hashes passed in. `hash` and `qsbr` must outlive the table. Null if there is no memory.
    [[nodiscard]] static std::unique_ptr<RouteTable> create(std::uint32_t capacity,
                                                            const KeyHash& hash,
                                                            QsbrDomain& qsbr,
                                                            int socket);
    // A partial table. It has no hash function, so lookups must pass the hashes.
    [[nodiscard]] static std::unique_ptr<RouteTable> create_partial(std::uint32_t lines,
                                                                    QsbrDomain& qsbr,
                                                                    int socket);
    ~RouteTable();
    RouteTable(const RouteTable&) = delete;
    RouteTable& operator=(const RouteTable&) = delete;

    struct Place {
        std::uint32_t line;
        unsigned slot;
    };

    // --- the writer of a partial table ---
    // Adds an id that is not in the table. has_room() must hold for its home line.
    void admit(const AgentId& id,
               std::uint64_t hash,
               std::uint32_t number,
               const NextHop& hop) noexcept;
    // Empties a slot that holds an id. reclaim() frees the slot after a grace period.
    void evict(Place place);

    [[nodiscard]] bool has_room(std::uint32_t line) const noexcept {
        return taken_[line] != (1U << kSlots) - 1;
    }

    // kNone: the slot is free, or waits for its grace period.
    [[nodiscard]] std::uint32_t number_at(Place place) const noexcept {
        return taken_[place.line] == 0 ? kNone : lines_[place.line].number(place.slot);
    }

    // --- the writer of a full table ---
    // Adds the id, or gives a `known` id another number atomically. False if there is no room near
    // its home line. Readers then fall back to rte_hash, which must have the id already.
    bool put(const AgentId& id,
             std::uint64_t hash,
             std::uint32_t number,
             const NextHop& hop,
             bool known);
    // The id must have been put in and not removed since.
    void remove(const AgentId& id, std::uint64_t hash);

    // --- the writer of either kind ---
    // Finds the slot in which readers see the id.
    [[nodiscard]] bool find(const AgentId& id, std::uint64_t hash, Place& place) const noexcept;
    // Gives the id in this slot another number and next hop, atomically.
    void write(Place place, std::uint32_t number, const NextHop& hop) noexcept;

    [[nodiscard]] std::uint32_t home_of(std::uint64_t hash) const noexcept {
        return static_cast<std::uint32_t>(home(hash) - lines_);
    }

    [[nodiscard]] std::uint32_t line_count() const noexcept { return lines_count_; }

    // Ids in the lines.
    [[nodiscard]] std::uint32_t count() const noexcept { return count_ - spilled_count(); }

    // Prefetches the memory that put() will need.
    void prefetch_put(std::uint64_t hash) const noexcept {
        const std::uint32_t home = home_of(hash);
        prefetch_line(lines_ + home);
        prefetch_line(taken_.data() + home);
    }

    // Frees slots whose grace period is over.
    void reclaim();

    // Ids that did not fit, so that readers find them in rte_hash.
    [[nodiscard]] std::uint32_t spilled_count() const noexcept {
        return static_cast<std::uint32_t>(spilled_.size());
    }

    // The number expected for ids that were chosen without knowledge of the key.
    [[nodiscard]] double spilled_by_chance() const noexcept {
        return spilled_by_chance(lines_count_, count_ + retired_.size());
    }

    [[nodiscard]] static double spilled_by_chance(std::uint32_t lines, std::size_t ids) noexcept;

    [[nodiscard]] std::size_t retired_count() const noexcept { return retired_.size(); }

    // Of DPDK's heap.
    [[nodiscard]] std::size_t heap_bytes() const noexcept;
    [[nodiscard]] static std::size_t planned_heap_bytes(std::uint32_t capacity) noexcept;

    // --- readers, within one quiescent period ---
    // numbers[i]: the entry number of ids[i], kNone, or (rare) kInOverflow. hashes[i]: given, or
    // computed and stored while other lines are fetched. hops[i]: the next hop, if it is stored in
    // the line; `hops` may be null. Any number of ids. Returns how many results are kInOverflow.
    std::size_t lookup(std::span<const AgentId* const> ids,
                       std::uint64_t* hashes,
                       Hashes are,
                       std::uint32_t* numbers,
                       NextHop* hops) const noexcept;
    // Looks up one id whose hash is known, without pipelining.
    [[nodiscard]] std::uint32_t lookup_one(const AgentId& id, std::uint64_t hash) const noexcept;
    // The same with a given instruction set, which the CPU must support. For tests and benchmarks.
    std::size_t lookup_by(Isa isa,
                          std::span<const AgentId* const> ids,
                          std::uint64_t* hashes,
                          Hashes are,
                          std::uint32_t* numbers,
                          NextHop* hops) const noexcept;

    // Gives the first line that a lookup reads, by the hash of the id.
    struct Homes {
        const RouteLine* lines;
        std::uint64_t count;

        [[nodiscard]] const RouteLine* of(std::uint64_t hash) const noexcept {
            return lines + ((hash >> 32) * count >> 32);
        }
    };

    // A copy, which the compiler can keep in registers.
    [[nodiscard]] Homes homes() const noexcept { return {lines_, lines_count_}; }

    [[nodiscard]] const RouteLine* home(std::uint64_t hash) const noexcept {
        return homes().of(hash);
    }

    // The first neighbour of a home line: the other half of the 128 bytes.
    [[nodiscard]] static const RouteLine* beside(const RouteLine* home) noexcept {
        const auto address = reinterpret_cast<std::uintptr_t>(home);
        return reinterpret_cast<const RouteLine*>(address ^ sizeof(RouteLine));
    }

    void prefetch(std::uint64_t hash) const noexcept { prefetch_line(home(hash)); }

    // Finds an id that RouteLine::find_here() has not found in its home line. False: it is in no
    // line, or its slot is being changed. Then lookup() tells.
    [[nodiscard]] POSTHASTE_AVX2 static bool find_beyond(const RouteLine* home,
                                                         const AgentId& id,
                                                         RouteLine::Copy& copy) noexcept;

    // Prefetches the first two lines that find_beyond() reads.
    static void prefetch_beyond(const RouteLine* home) noexcept {
        const bool is_upper_pair = (reinterpret_cast<std::uintptr_t>(home) & 2 * sizeof *home) != 0;
        prefetch_line(beside(home));
        prefetch_line(home + (is_upper_pair ? -2 : 2));
    }

    // Whether this CPU has the instructions of POSTHASTE_AVX2.
    [[nodiscard]] static bool has_avx2() noexcept;

  private:
    using Line = RouteLine;
    using Word = Line::Word;
    static constexpr Word kAway = Line::kAway;
    static constexpr unsigned kWhereShift = Line::kWhereShift;

    struct Retired {
        std::uint64_t token;
        Place place;
    };

    struct Probe;  // the readers' code, in route_table_probe.cpp

    RouteTable(std::uint32_t lines, const KeyHash* hash, QsbrDomain& qsbr, int socket);

    void occupy(Place place, const AgentId& id, std::uint32_t number, const NextHop& hop) noexcept;
    [[nodiscard]] bool find_free(std::uint32_t home, Place& place) const noexcept;
    [[nodiscard]] std::vector<std::uint64_t> spilled_near(std::uint32_t home) const;
    void forget_spilled(std::uint64_t hash);
    void summarise(std::uint32_t home);
    void set_away(std::uint32_t home, unsigned slot, bool away) noexcept;

    const KeyHash* hash_;  // null: the table is partial
    QsbrDomain& qsbr_;
    std::uint32_t lines_count_;  // in a full table a multiple of kGroup; every line is a home line
    Isa isa_;
    Line* lines_ = nullptr;  // hugepages
    // What only the writer uses lies in other cache lines than what lookups read.
    alignas(64) std::uint32_t count_ = 0;  // ids in the table, overflow ids included
    // Hashes of overflow ids, by the first line of their group. Few: see spilled_by_chance(). If
    // there are many, the hash key must be changed.
    std::unordered_multimap<std::uint32_t, std::uint64_t> spilled_;
    // by line, a bit per slot: in use, or waiting for its grace period
    std::vector<std::uint8_t> taken_;
    std::deque<Retired> retired_;
};

}  // namespace posthaste::routing
