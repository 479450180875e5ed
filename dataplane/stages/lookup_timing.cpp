// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/lookup_timing.h"

#include <immintrin.h>
#include <rte_cycles.h>

#include "dataplane/stages/segments.h"
#include "routing/capability/capability_name.h"

namespace posthaste::dataplane {

namespace {

// Without the fences the CPU would read the counter while the lookup still waits for memory.
std::uint64_t ordered_tsc() noexcept {
    _mm_lfence();
    const std::uint64_t tsc = rte_rdtsc();
    _mm_lfence();
    return tsc;
}

}  // namespace

void time_lookup(const Burst& burst,
                 const PortView& port,
                 routing::Resolver& resolver,
                 const CoarseClock& clock) noexcept {
    rte_mbuf* const frame = burst.frame[0];
    routing::FrameView view;
    const routing::ParseResult parsed = routing::parse_frame(
        first_segment(frame), frame->pkt_len, port.rules, routing::ChecksumHint::good, view);
    if (parsed.drop != routing::Drop::none || view.kind != routing::FrameKind::message) {
        return;
    }
    const routing::WireHeader& header = routing::header_of(bytes_of(frame), view);
    const bool to_agent =
        header.addressing() == static_cast<std::uint8_t>(routing::Addressing::agent);
    const routing::AgentId id =
        to_agent ? header.destination : routing::capability_key(header.destination);
    const std::uint64_t start = ordered_tsc();
    const routing::LookupAnswer answer = resolver.classify(id, burst.now_ms);
    const std::uint64_t ns = (ordered_tsc() - start) * 1'000'000 / clock.cycles_per_ms;
    routing::LookupTimes& times = resolver.counters().times[static_cast<std::size_t>(answer)];
    times.ns.add(ns);
    times.sum_ns.add(ns);
}

}  // namespace posthaste::dataplane
