// SPDX-License-Identifier: BSD-3-Clause
// Lookup statistics of one lcore. The lcore writes them; any thread may read them at any time.
#pragma once

#include <array>
#include <bit>
#include <cstdint>

#include <string_view>
#include "routing/base/counter.h"

namespace posthaste::routing {

// Bucket i counts values of i bits: 2^(i-1) .. 2^i - 1. The last bucket also counts all higher
// values.
template <unsigned kBuckets>
struct Log2Histogram {
    std::array<Counter, kBuckets> bucket;

    void add(std::uint64_t value) noexcept {
        const auto bits = static_cast<unsigned>(std::bit_width(value));
        bucket[bits < kBuckets ? bits : kBuckets - 1].add(1);
    }
};

// `cache`: an agent from a partial route table. `local`, `remote`: any other agent.
enum class LookupAnswer : std::uint8_t { cache, local, remote, unknown, capability };

inline constexpr std::array<std::string_view, 5> kLookupAnswerNames = {
    "cache", "local", "remote", "unknown", "capability"};

// The steps of a lookup that run on the lcore, in their order.
enum class LookupStep : std::uint8_t { route_cache, rte_hash, negative_cache };

inline constexpr std::size_t kLookupSteps = 3;

// Times of single lookups.
struct LookupTimes {
    static constexpr unsigned kBuckets = 32;

    Log2Histogram<kBuckets> ns;
    Counter sum_ns;

    void add(std::uint64_t time_ns) noexcept {
        ns.add(time_ns);
        sum_ns.add(time_ns);
    }
};

// hit_positive + found + unknown == lookups. An id counts each time it is looked up: twice if the
// fast path of workers finds it and then leaves the frame to the stages.
struct LookupCounters {
    Counter lookups;
    Counter batches;
    Counter hit_positive;  // found in the route cache
    Counter hit_negative;  // part of `unknown`: in the negative cache, so no router is asked
    Counter hash_lookups;  // ids that rte_hash was asked for
    Counter found;         // found in rte_hash
    Counter unknown;       // not in the Fib
    Counter local;         // destinations that are attached here
    Counter remote;
    Counter stale;              // found, but expired or at a disabled router; handled as unknown
    Counter discovery_wanted;   // unknown or stale destinations handed to the control thread
    Counter discovery_dropped;  // not handed over, because the ring was full
    // Frames relayed to this router for an agent that is not attached here: the sum of the four
    // below.
    Counter misrouted;
    Counter misrouted_told;  // reported to the control thread
    // same destination and router as shortly before; not reported again
    Counter misrouted_repeated;
    Counter misrouted_limited;  // not reported: above the rate limit
    Counter misrouted_dropped;  // not reported: the ring was full

    Counter cache_inserted_negative;
    Counter timed;  // single lookups that were made only to time them; not part of `lookups`

    Log2Histogram<16> batch_sizes;                             // ids per call
    std::array<LookupTimes, kLookupAnswerNames.size()> times;  // by LookupAnswer
    std::array<LookupTimes, kLookupSteps> step_times;          // by LookupStep
};

}  // namespace posthaste::routing
