// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/rates.h"

#include <bit>

namespace posthaste::dataplane {

namespace {

// Prefetches the senders' or receivers' rate meters, each kDistance frames before its use.
// Prefetching all at once would stall the core, and the locked (atomic) instruction that updates a
// meter waits for all earlier loads.
class MeterPrefetcher {
  public:
    MeterPrefetcher(const routing::RateLimits& limits, LaneMask lanes, const Column& slots) noexcept
        : meters_(&limits.ledger->meters->at(0)), slots_(slots), ahead_(lanes.bits()) {
        for (unsigned i = 0; i < kDistance; ++i) {
            advance();
        }
    }

    void advance() noexcept {
        if (ahead_ != 0) {
            routing::prefetch_line(meters_ + slots_[std::countr_zero(ahead_)]);
            ahead_ &= ahead_ - 1;
        }
    }

  private:
    static constexpr unsigned kDistance = 10;

    const routing::AgentMeter* meters_;
    const Column& slots_;
    std::uint64_t ahead_;
};

}  // namespace

POSTHASTE_AVX2_AES void charge_senders(FastBurst& fast,
                                       const routing::RateLimits& limits) noexcept {
    Burst& burst = fast.burst;
    const LaneMask lanes = fast.open - fast.heartbeats;
    if (fast.port.source_check == SourceCheck::off) {  // the senders were not looked up
        return fast.leave(lanes, SlowReason::sender);
    }
    const routing::Fib& fib = fast.tables.fib;
    for (const unsigned lane : lanes) {
        fast.sender_slot[lane] = fib.slot_of_entry(fast.senders.entry[lane]);
        fast.sender_tenant[lane] = fib.tenants()[fast.senders.entry[lane]];
    }
    MeterPrefetcher meters(limits, lanes, fast.sender_slot);
    const routing::RateTicks now = limits.ticks_at(burst.now_ms);
    LaneMask refused;
    for (const unsigned lane : lanes) {
        meters.advance();
        if (fast.destinations.found.has(lane)) {  // prefetch for credit_receivers()
            routing::prefetch_line(&fib.slot_of_entry(fast.destinations.entry[lane]));
        }
        const routing::RateSender sender{fast.sender_slot[lane], fast.sender_tenant[lane]};
        const routing::WireHeader& header = fast.header(lane);
        const routing::MeteredFrame frame{
            header, {burst.message[lane] + header.header_bytes(), header.payload_length}};
        burst.rate[lane] = limits.judge(frame, burst.ingress, sender, now, burst.worker);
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
                                         const routing::RateLimits& limits,
                                         routing::DeferredCredit& deferred) noexcept {
    const Burst& burst = fast.burst;
    std::uint64_t asking = 0;
    for (const unsigned lane : messages) {
        const bool asks = routing::MeteredFrame{fast.header(lane), {}}.asks_for_report();
        asking |= (std::uint64_t{asks} & limits.limited_ports >> burst.egress[lane]) << lane;
    }
    Column slots;
    for (const unsigned lane : LaneMask(asking)) {  // a short loop: its cache misses overlap
        slots[lane] = fast.tables.fib.slot_of_entry(fast.destinations.entry[lane]);
    }
    Column earned;
    LaneMask undeferred;
    for (const unsigned lane : LaneMask(asking)) {
        earned[lane] = routing::RateLimits::ack_credit_for({fast.header(lane), {}});
        if (!deferred.defer(slots[lane], earned[lane], burst.now_ms)) {
            undeferred.set(lane);
        }
    }
    MeterPrefetcher meters(limits, undeferred, slots);
    for (const unsigned lane : undeferred) {
        meters.advance();
        // Try defer() again. If add() for an earlier frame found that this receiver already has
        // ample credit for sending ACKs, further credit need not be added at once.
        if (!deferred.defer(slots[lane], earned[lane], burst.now_ms)) {
            deferred.add(limits, slots[lane], earned[lane], burst.now_ms);
        }
    }
}

}  // namespace posthaste::dataplane
