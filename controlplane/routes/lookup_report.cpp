// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/lookup_report.h"

#include <algorithm>
#include <numeric>
#include <string>

namespace posthaste::controlplane {

namespace {

using routing::Counter;
using routing::LookupCounters;

struct Named {
    const char* name;
    Counter LookupCounters::*cell;
};

constexpr std::array<Named, LookupSample::kCounters> kNamed = {{
    {"lookups", &LookupCounters::lookups},
    {"batches", &LookupCounters::batches},
    {"hit_positive", &LookupCounters::hit_positive},
    {"hit_negative", &LookupCounters::hit_negative},
    {"found", &LookupCounters::found},
    {"unknown", &LookupCounters::unknown},
    {"local", &LookupCounters::local},
    {"remote", &LookupCounters::remote},
    {"stale", &LookupCounters::stale},
    {"discovery_wanted", &LookupCounters::discovery_wanted},
    {"discovery_dropped", &LookupCounters::discovery_dropped},
    {"misrouted", &LookupCounters::misrouted},
    {"misrouted_told", &LookupCounters::misrouted_told},
    {"misrouted_repeated", &LookupCounters::misrouted_repeated},
    {"misrouted_limited", &LookupCounters::misrouted_limited},
    {"misrouted_dropped", &LookupCounters::misrouted_dropped},
    {"cache_inserted_negative", &LookupCounters::cache_inserted_negative},
    {"hash_lookups", &LookupCounters::hash_lookups},
    {"timed", &LookupCounters::timed},
}};

// Fails to compile if a counter is missing in the list.
static_assert(sizeof(LookupCounters) - sizeof(LookupCounters::times) -
                  sizeof(LookupCounters::step_times) ==
              sizeof(Counter) * (LookupSample::kCounters + LookupSample::kSizes));

double rounded(double value) {
    return static_cast<double>(static_cast<std::int64_t>(value * 100 + 0.5)) / 100;
}

Json nanoseconds(const TimeSample& times, double share) {
    const auto ns = times.ns_at(share);
    return ns ? Json(rounded(*ns)) : Json(nullptr);
}

std::string range_text(std::size_t bucket) {
    if (bucket <= 1) {
        return std::to_string(bucket);
    }
    const std::uint64_t first = std::uint64_t{1} << (bucket - 1);
    return bucket + 1 == LookupSample::kSizes
               ? std::to_string(first) + " and more"
               : std::to_string(first) + "-" + std::to_string(2 * first - 1);
}

}  // namespace

void LookupSample::add(const LookupCounters& counters) noexcept {
    for (std::size_t i = 0; i < kCounters; ++i) {
        std::uint64_t count = (counters.*kNamed[i].cell).read();
        if (kNamed[i].cell ==
            &LookupCounters::unknown) {  // includes hit_negative, a row of its own
            count -= std::min(count, counters.hit_negative.read());
        }
        counters_[i] += count;
    }
    for (std::size_t i = 0; i < kSizes; ++i) {
        sizes_[i] += counters.batch_sizes.bucket[i].read();
    }
    for (const routing::LookupTimes& of_answer : counters.times) {
        times_.add(of_answer);
    }
    for (std::size_t i = 0; i < step_times_.size(); ++i) {
        step_times_[i].add(counters.step_times[i]);
    }
}

std::uint64_t LookupSample::of(Counter LookupCounters::*which) const noexcept {
    for (std::size_t i = 0; i < kCounters; ++i) {
        if (kNamed[i].cell == which) {
            return counters_[i];
        }
    }
    return 0;
}

void TimeSample::add(const routing::LookupTimes& times) noexcept {
    for (std::size_t i = 0; i < buckets_.size(); ++i) {
        buckets_[i] += times.ns.bucket[i].read();
    }
    sum_ns_ += times.sum_ns.read();
}

Json TimeSample::histogram(unsigned last_bits) const {
    constexpr unsigned kFirstBits = 4;
    Json buckets = Json::array();
    std::uint64_t count = 0;
    for (unsigned bits = 0; bits < buckets_.size(); ++bits) {
        count += buckets_[bits];
        if (bits >= kFirstBits && bits <= last_bits) {
            buckets.push_back({static_cast<double>(1U << bits) / 1e9, count});
        }
    }
    return {{"buckets", std::move(buckets)},
            {"count", count},
            {"sum", static_cast<double>(sum_ns_) / 1e9}};
}

std::optional<double> TimeSample::ns_at(double share) const noexcept {
    const auto all =
        static_cast<double>(std::accumulate(buckets_.begin(), buckets_.end(), std::uint64_t{0}));
    if (all == 0) {
        return std::nullopt;
    }
    double below = 0;
    std::size_t bucket = 0;
    while (bucket + 1 < buckets_.size() &&
           below + static_cast<double>(buckets_[bucket]) < share * all) {
        below += static_cast<double>(buckets_[bucket]);
        ++bucket;
    }
    // Bucket i counts times from 2^(i-1) to 2^i.
    const double first = bucket == 0 ? 0 : static_cast<double>(std::uint64_t{1} << (bucket - 1));
    const double end = static_cast<double>(std::uint64_t{1} << bucket);
    const auto here = static_cast<double>(buckets_[bucket]);
    const double part = here == 0 ? 0 : (share * all - below) / here;
    return first + (end - first) * part;
}

Json LookupSample::counters() const {
    Json row = Json::object();
    for (std::size_t i = 0; i < kCounters; ++i) {
        row[kNamed[i].name] = counters_[i];
    }
    return row;
}

Json percent_of(std::uint64_t part, std::uint64_t whole) {
    if (whole == 0) {
        return nullptr;
    }
    return rounded(static_cast<double>(part) * 100 / static_cast<double>(whole));
}

Json lookup_row(const LookupSample& sample) {
    const std::uint64_t lookups = sample.of(&LookupCounters::lookups);
    const std::uint64_t batches = sample.of(&LookupCounters::batches);
    const std::uint64_t hits =
        sample.of(&LookupCounters::hit_positive) + sample.of(&LookupCounters::hit_negative);
    Json row;
    row["hit_percent"] = percent_of(hits, lookups);
    row["ids_per_batch"] =
        batches == 0 ? Json(nullptr)
                     : Json(rounded(static_cast<double>(lookups) / static_cast<double>(batches)));
    row["p50_ns"] = nanoseconds(sample.times(), 0.5);
    row["p90_ns"] = nanoseconds(sample.times(), 0.9);
    row["p99_ns"] = nanoseconds(sample.times(), 0.99);
    row["p999_ns"] = nanoseconds(sample.times(), 0.999);
    row.update(sample.counters());
    return row;
}

CacheSize cache_size(const routing::Fib& fib) noexcept {
    const routing::RouteTable* const table = fib.index().table();
    if (table == nullptr) {
        return {};
    }
    const std::uint64_t slots = std::uint64_t{table->line_count()} * routing::RouteTable::kSlots;
    return {table->count(), fib.index().caches_all() ? fib.capacity() : slots, table->heap_bytes()};
}

Json cache_counters(const routing::Fib& fib, const routing::CacheCounts& counts) {
    return {{"cache_inserted_positive", counts.admitted},
            {"cache_replaced", counts.replaced},
            {"cache_invalidated", fib.changed_in_cache()},
            {"cache_expired", counts.expired},
            {"cache_cleared", fib.index().caches_some() ? fib.rekeyed_count() : 0},
            {"cache_warmed", counts.warmed},
            {"cache_on", fib.index().table() != nullptr ? 1U : 0U},
            {"cache_turns", 0U}};  // the cache is never switched on or off
}

Json StepSample::row() const {
    return {{"step", name},
            {"asked", asked},
            {"hits", hits},
            {"hit_percent", percent_of(hits, asked)},
            {"p50_ns", nanoseconds(times, 0.5)},
            {"p99_ns", nanoseconds(times, 0.99)},
            {"p999_ns", nanoseconds(times, 0.999)}};
}

std::array<StepSample, 4> steps_of(const LookupSample& sample,
                                   bool has_cache,
                                   const routing::Discovery& discovery) {
    using routing::LookupStep;
    const std::uint64_t negative = sample.of(&LookupCounters::hit_negative);
    TimeSample answers;
    answers.add(discovery.answer_times());
    return {{
        {"route_cache",
         has_cache ? sample.of(&LookupCounters::lookups) : 0,
         sample.of(&LookupCounters::hit_positive),
         sample.times(LookupStep::route_cache)},
        {"rte_hash",
         sample.of(&LookupCounters::hash_lookups),
         sample.of(&LookupCounters::found),
         sample.times(LookupStep::rte_hash)},
        {"negative_cache",
         negative + sample.of(&LookupCounters::unknown),
         negative,
         sample.times(LookupStep::negative_cache)},
        {"other_routers", discovery.counts().requested, discovery.counts().found, answers},
    }};
}

Json outcome_rows(const LookupSample& sample) {
    const std::uint64_t lookups = sample.of(&LookupCounters::lookups);
    constexpr std::array<Named, 4> outcomes = {{
        {"hit positive", &LookupCounters::hit_positive},
        {"hit negative", &LookupCounters::hit_negative},
        {"found", &LookupCounters::found},
        {"unknown", &LookupCounters::unknown},
    }};
    Json rows = Json::array();
    for (const Named& outcome : outcomes) {
        const std::uint64_t count = sample.of(outcome.cell);
        rows.push_back({{"outcome", outcome.name},
                        {"count", count},
                        {"share_percent", percent_of(count, lookups)}});
    }
    return rows;
}

Json batch_rows(const LookupSample& sample) {
    const auto& sizes = sample.batch_sizes();
    const std::uint64_t batches = std::accumulate(sizes.begin(), sizes.end(), std::uint64_t{0});
    Json rows = Json::array();
    for (std::size_t i = 0; i < sizes.size(); ++i) {
        if (sizes[i] > 0) {
            rows.push_back({{"ids", range_text(i)},
                            {"calls", sizes[i]},
                            {"share_percent", percent_of(sizes[i], batches)}});
        }
    }
    return rows;
}

}  // namespace posthaste::controlplane
