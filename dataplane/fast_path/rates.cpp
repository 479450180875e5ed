// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/rates.h"

#include <array>

namespace posthaste::dataplane {

// The first loop prefetches the meters.
void charge_senders(FastBurst& fast, const routing::RateLimits& limits) noexcept {
    Burst& burst = fast.burst;
    const LaneMask lanes = fast.open - fast.heartbeats;
    if (fast.port.source_check == SourceCheck::off) {  // the senders were not looked up
        return fast.leave(lanes, SlowReason::sender);
    }
    const routing::Fib& fib = fast.tables.fib;
    std::array<routing::RateSender, kBurstMax> senders;
    for (const unsigned lane : lanes) {
        const std::uint32_t entry = fast.senders.entry[lane];
        senders[lane] = {fib.slot_of_entry(entry), fib.tenants()[entry]};
        routing::prefetch_line(&limits.ledger->meters->at(senders[lane].agent_slot));
    }
    const routing::RateTicks now = limits.ticks_at(burst.now_ms);
    LaneMask refused;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        const routing::MeteredFrame frame{
            header, {burst.message[lane] + header.header_bytes(), header.payload_length}};
        burst.rate[lane] = limits.judge(frame, burst.ingress, senders[lane], now, burst.worker);
        if (burst.rate[lane].is_refusal()) {
            refused.set(lane);
        }
        if (burst.rate[lane].outcome == routing::RateOutcome::dropped) {
            burst.view[lane] = {};
            burst.drop(lane, routing::Drop::rate_limited);
        }
    }
    burst.metered = lanes;
    fast.leave(refused, SlowReason::over_limit);
}

POSTHASTE_AVX2_AES void credit_receivers(FastBurst& fast,
                                         LaneMask messages,
                                         const routing::RateLimits& limits) noexcept {
    for (const unsigned lane : messages) {
        if (limits.is_limited(fast.burst.egress[lane]) &&
            routing::MeteredFrame{fast.header(lane), {}}.asks_for_report()) {
            limits.allow_report(fast.header(lane),
                                fast.tables.fib.slot_of_entry(fast.destinations.entry[lane]));
        }
    }
}

}  // namespace posthaste::dataplane
