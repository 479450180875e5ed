// SPDX-License-Identifier: BSD-3-Clause
// CacheAdmission: decides which routes a partial RouteTable holds, from samples of the workers.
//
// Control thread only. Time is an argument. Each call does a bounded amount of work, and none if
// the Fib has no partial table.
//
// Any sampled route takes a free slot of its home line. In a full line it replaces the route that
// is used less, but only if it is clearly used more. So the lines that workers read seldom change.
// A route leaves the table when no sample has named it for its lifetime.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "routing/lookup/fib.h"

namespace posthaste::routing {

// How long a route of normal stability stays without use. That of a stable agent stays twice as
// long, that of an unstable one half as long. 0: not admitted.
struct CacheLifetimes {
    // The range of the configuration. The table is searched for old routes at most once in kMinMs.
    static constexpr std::uint32_t kMinMs = 1'024;
    static constexpr std::uint32_t kMaxMs = 65'024;

    std::uint32_t local_ms = 60'000;
    std::uint32_t remote_ms = 30'000;  // also for capabilities

    [[nodiscard]] std::uint32_t of(const FibEntry& entry) const noexcept;
};

struct CacheCounts {
    std::uint64_t admitted = 0;
    std::uint64_t warmed = 0;    // part of `admitted`
    std::uint64_t replaced = 0;  // by a route that is used more
    std::uint64_t expired = 0;
};

class CacheAdmission {
  public:
    static constexpr std::size_t kBytesPerEntry = 4;  // for each entry of the Fib

    // The Fib must outlive the object.
    explicit CacheAdmission(Fib& fib);

    // They also apply to the routes that are in the table.
    void set_lifetimes(const CacheLifetimes& lifetimes) noexcept { lifetimes_ = lifetimes; }

    // A sample of all ids in use, whether the table holds them or not.
    void used(std::span<const AgentId* const> ids, std::uint64_t now_ms);
    // A sample of the ids that the table lacked. They take only free slots, because such a sample
    // says nothing about the routes that they would replace.
    void missed(std::span<const AgentId* const> ids, std::uint64_t now_ms);
    // Gives a free slot to a route before its first frame.
    void warm(const AgentId& id, std::uint64_t now_ms);

    // Call once per cycle: reuses emptied slots, and ends routes whose lifetime is over.
    void turn(std::uint64_t now_ms);

    [[nodiscard]] const CacheCounts& counts() const noexcept { return counts_; }

  private:
    static constexpr unsigned kTickMs = 64;
    static constexpr unsigned kTickMask = (1U << 22) - 1;  // three days
    static constexpr unsigned kSamplesMax = (1U << 10) - 1;
    static constexpr unsigned kHalfLifeTicks = 512;

    // The use of one agent slot. An agent inherits it from the last one in the slot, until it
    // decays.
    struct Use {
        std::uint32_t tick : 22;     // of the last sample
        std::uint32_t samples : 10;  // at that time
    };

    static_assert(sizeof(Use) == kBytesPerEntry);

    template <typename Visit>
    void for_routes(std::span<const AgentId* const> ids, Visit visit);
    [[nodiscard]] std::uint32_t idle_ticks(std::uint32_t number) const noexcept;
    [[nodiscard]] std::uint32_t samples_of(std::uint32_t number) const noexcept;
    void note_use(std::uint32_t number, std::uint32_t samples) noexcept;
    [[nodiscard]] bool begin(std::uint64_t now_ms) noexcept;
    [[nodiscard]] bool is_candidate(const FibEntry& entry, std::uint64_t hash) const noexcept;
    bool admit(const FibEntry& entry, std::uint64_t hash) noexcept;
    void make_room(const FibEntry& entry, std::uint64_t hash);
    void admit_waiting();
    void expire(std::uint64_t now_ms);

    Fib& fib_;
    RouteTable* table_ = nullptr;  // during a call
    std::uint32_t tick_ = 0;
    CacheLifetimes lifetimes_;
    std::vector<Use> uses_;        // by agent slot
    std::deque<AgentId> waiting_;  // for the grace period of a slot that was emptied for them
    std::uint32_t next_line_ = 0;  // where expire() continues
    std::uint64_t expired_at_ms_ = 0;
    std::uint64_t pass_began_ms_ = 0;
    CacheCounts counts_;
};

}  // namespace posthaste::routing
