// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/lookup_timing.h"

#include <immintrin.h>
#include <rte_cycles.h>

#include "dataplane/burst/tsc.h"
#include "dataplane/stages/lookup.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

// Reads the TSC between fences. Without them, the CPU could read it while the lookup being timed
// still waits for memory.
std::uint64_t ordered_tsc() noexcept {
    _mm_lfence();
    const std::uint64_t tsc = rte_rdtsc();
    _mm_lfence();
    return tsc;
}

routing::LookupAnswer answer_of(const routing::FibEntry* entry, bool in_partial_table) noexcept {
    using routing::LookupAnswer;
    if (entry == nullptr) {
        return LookupAnswer::unknown;
    }
    if (entry->kind == routing::RouteKind::capability) {
        return LookupAnswer::capability;
    }
    if (in_partial_table) {
        return LookupAnswer::cache;
    }
    return entry->kind == routing::RouteKind::local ? LookupAnswer::local : LookupAnswer::remote;
}

void time_steps(const routing::AgentId& id,
                const routing::Fib& fib,
                const routing::NegativeCache& negatives,
                routing::LookupCounters& counters,
                const CoarseClock& clock) noexcept {
    using routing::LookupStep;
    constexpr unsigned kAllStepsOneIn = 16;
    const bool times_all = counters.timed.read() % kAllStepsOneIn == 0;
    counters.timed.add(1);
    const routing::FibIndex& index = fib.index();
    const std::uint32_t now_ms = clock.ms32(read_tsc());
    std::uint64_t needed_ns = 0;
    std::uint64_t start = ordered_tsc();
    const auto end_step = [&](LookupStep step, bool is_needed) {
        const std::uint64_t ns = (ordered_tsc() - start) * 1'000'000 / clock.cycles_per_ms;
        counters.step_times[static_cast<std::size_t>(step)].add(ns);
        needed_ns += is_needed ? ns : 0;
        start = ordered_tsc();
    };
    const std::uint64_t hash = index.key_hash().hash(id);  // timed as part of the first step
    std::uint32_t number = index.lookup_cached(id, hash);
    if (index.table() != nullptr) {
        end_step(LookupStep::route_cache, true);
    }
    const bool needs_hash = number == routing::RouteTable::kInOverflow;
    if (needs_hash || times_all) {
        const routing::FibEntry* const entry = index.find(id, hash);
        number = entry != nullptr ? fib.number_of(*entry) : 0;
        end_step(LookupStep::rte_hash, needs_hash);
    }
    if (number == 0 || times_all) {
        // Volatile, so that the compiler keeps the search.
        [[maybe_unused]] const volatile auto known = negatives.find(id, now_ms);
        end_step(LookupStep::negative_cache, number == 0);
    }
    const auto answer = answer_of(fib.entry(number), index.caches_some() && !needs_hash);
    counters.times[static_cast<std::size_t>(answer)].add(needed_ns);
}

}  // namespace

bool time_lookup(const Burst& burst,
                 const PortView& port,
                 const routing::Fib& fib,
                 const routing::NegativeCache& negatives,
                 routing::LookupCounters& counters,
                 const CoarseClock& clock) noexcept {
    rte_mbuf* const frame = burst.frame[0];
    routing::FrameView view;
    const routing::ParseResult parsed = routing::parse_frame(
        first_segment(frame), frame->pkt_len, port.rules, routing::ChecksumHint::good, view);
    if (parsed.drop != routing::Drop::none || view.kind != routing::FrameKind::message) {
        return false;
    }
    const routing::WireHeader& header = routing::header_of(bytes_of(frame), view);
    time_steps(destination_key(header), fib, negatives, counters, clock);
    return true;
}

}  // namespace posthaste::dataplane
