// SPDX-License-Identifier: BSD-3-Clause
// The answer of `show lookup`: counters of lookups as rows, with ratios and percentiles. Pure
// functions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "controlplane/command/protocol.h"
#include "routing/lookup/cache_admission.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/rib/discovery.h"

namespace posthaste::controlplane {

// A histogram of times, or the sum of several, read at one moment.
class TimeSample {
  public:
    void add(const routing::LookupTimes& times) noexcept;

    // The share `share` of the times was shorter. Interpolated linearly within a bucket. nullopt:
    // there are no times.
    [[nodiscard]] std::optional<double> ns_at(double share) const noexcept;
    // The value of a histogram metric. Its buckets end at 16 ns, 32 ns and so on to 2^last_bits ns.
    [[nodiscard]] Json histogram(unsigned last_bits) const;

  private:
    std::array<std::uint64_t, routing::LookupTimes::kBuckets> buckets_{};
    std::uint64_t sum_ns_ = 0;
};

// Counters of one worker, or the sum over several, read at one moment.
class LookupSample {
  public:
    static constexpr std::size_t kCounters = 19;
    static constexpr std::size_t kSizes = 16;

    void add(const routing::LookupCounters& counters) noexcept;

    // One counter, by its member in routing/lookup/lookup_counters.h.
    [[nodiscard]] std::uint64_t of(routing::Counter routing::LookupCounters::*which) const noexcept;

    // Of whole lookups.
    [[nodiscard]] const TimeSample& times() const noexcept { return times_; }

    [[nodiscard]] const TimeSample& times(routing::LookupStep step) const noexcept {
        return step_times_[static_cast<std::size_t>(step)];
    }

    [[nodiscard]] const std::array<std::uint64_t, kSizes>& batch_sizes() const noexcept {
        return sizes_;
    }

    // {lookups, batches, ... every counter}
    [[nodiscard]] Json counters() const;

  private:
    std::array<std::uint64_t, kCounters> counters_{};
    std::array<std::uint64_t, kSizes> sizes_{};
    TimeSample times_;
    std::array<TimeSample, routing::kLookupSteps> step_times_;
};

// All 0 if there is no route cache.
struct CacheSize {
    std::uint64_t routes = 0;
    std::uint64_t capacity = 0;
    std::uint64_t bytes = 0;
};

[[nodiscard]] CacheSize cache_size(const routing::Fib& fib) noexcept;
// {cache_inserted_positive, cache_replaced, cache_invalidated, cache_expired, cache_cleared,
// cache_warmed: changes of a partial table, cache_on: 1 if there is a route cache, cache_turns: 0}
[[nodiscard]] Json cache_counters(const routing::Fib& fib, const routing::CacheCounts& counts);

struct StepSample {
    const char* name;
    std::uint64_t asked;
    std::uint64_t hits;
    TimeSample times;

    // {step, asked, hits, hit_percent, p50_ns, p99_ns, p999_ns}
    [[nodiscard]] Json row() const;
};

// The steps route_cache, rte_hash, negative_cache and other_routers.
[[nodiscard]] std::array<StepSample, 4> steps_of(const LookupSample& sample,
                                                 bool has_cache,
                                                 const routing::Discovery& discovery);

// Ratios are null without lookups, times are null without samples.
// {hit_percent, ids_per_batch, p50_ns, p90_ns, p99_ns, p999_ns, every counter}
[[nodiscard]] Json lookup_row(const LookupSample& sample);
// [{outcome: "hit positive"|"hit negative"|"found"|"unknown", count, share_percent}]
[[nodiscard]] Json outcome_rows(const LookupSample& sample);
// [{ids: "1", "2-3", ... "16384 and more", calls, share_percent}], without empty rows
[[nodiscard]] Json batch_rows(const LookupSample& sample);

// `part` in percent of `whole`, with two decimals; null if `whole` is 0
[[nodiscard]] Json percent_of(std::uint64_t part, std::uint64_t whole);

}  // namespace posthaste::controlplane
