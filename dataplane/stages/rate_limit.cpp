// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/rate_limit.h"

#include <algorithm>
#include <array>

#include "dataplane/stages/answer.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

routing::RateSender rate_sender_of(const Burst& burst,
                                   unsigned lane,
                                   const PortView& port,
                                   const routing::Fib& fib) noexcept {
    const routing::FibEntry* entry = nullptr;
    if (port.source_check == SourceCheck::off) {
        const routing::AgentId* const source = &header_in(burst, lane).source;
        fib.lookup({&source, 1}, &entry);
    } else {
        entry = burst.src_route[lane];
    }
    const bool is_here = entry != nullptr && entry->kind == routing::RouteKind::local &&
                         entry->endpoint.port == burst.ingress;
    return is_here ? routing::RateSender{entry->agent_slot, entry->tenant} : routing::RateSender{};
}

routing::MeteredFrame metered_frame_in(const Burst& burst, unsigned lane) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const std::span behind_header =
        first_segment(burst.frame[lane]).subspan(std::size_t{view.message} + view.header_bytes);
    return {header_in(burst, lane),
            behind_header.first(std::min<std::size_t>(behind_header.size(), view.payload_bytes))};
}

}  // namespace

void limit_rates(Burst& burst,
                 const ForwardingState& forwarding,
                 const routing::Fib& fib) noexcept {
    const routing::RateLimits* const limits = forwarding.rate_limits.get();
    if (limits == nullptr || !limits->is_limited(burst.ingress) || burst.origin != Origin::received)
        [[likely]] {
        return;
    }
    const PortView& port = forwarding.ports[burst.ingress];
    const routing::RateTicks now = limits->ticks_at(burst.now_ms);
    for (const unsigned lane : burst.live - burst.heartbeats) {
        if (!burst.metered.has(lane)) {
            burst.rate[lane] = limits->judge(metered_frame_in(burst, lane),
                                             burst.ingress,
                                             rate_sender_of(burst, lane, port, fib),
                                             now,
                                             burst.worker);
            burst.metered.set(lane);
        }
        if (burst.rate[lane].is_refusal()) {
            burst.drop(lane, routing::Drop::rate_limited);
        }
    }
}

void charge_copies(const Burst& burst,
                   unsigned lane,
                   std::size_t recipients,
                   const ForwardingState& forwarding,
                   const routing::Fib& fib) noexcept {
    constexpr std::size_t kRecipientsPerCharge = 64;
    if (recipients > kRecipientsPerCharge && burst.metered.has(lane)) {
        const routing::RateLimits& limits = *forwarding.rate_limits;
        limits.charge_again(header_in(burst, lane),
                            static_cast<std::uint32_t>((recipients - 1) / kRecipientsPerCharge),
                            burst.ingress,
                            rate_sender_of(burst, lane, forwarding.ports[burst.ingress], fib),
                            limits.ticks_at(burst.now_ms),
                            burst.worker);
    }
}

void answer_over_limit(Burst& burst,
                       unsigned lane,
                       const ForwardingState& forwarding,
                       TxBacklog& tx) noexcept {
    if (burst.rate[lane].outcome != routing::RateOutcome::answered) {
        return;
    }
    if (!forwarding.ports[burst.ingress].up || !tx.reserve()) {
        burst.answer_refused.set(lane);
        return;
    }
    std::array<std::uint8_t, routing::kTlvHeadBytes + sizeof(std::uint32_t)> told{};
    routing::TlvWriter(told).put_u32(routing::Tlv::retry_ms, burst.rate[lane].wait_ms);
    const routing::FrameView& view = burst.view[lane];
    const bool has_room = std::size_t{view.header_bytes} + view.payload_bytes >=
                          routing::kHeaderBytesMin + told.size();
    turn_into_error(burst, lane, std::span(told).first(has_room ? told.size() : 0), 0);
}

void allow_reports(const Burst& burst, const ForwardingState& forwarding) noexcept {
    if (forwarding.rate_limits == nullptr) [[likely]] {
        return;
    }
    for (const unsigned lane : burst.live) {
        if (forwarding.rate_limits->is_limited(burst.egress[lane])) {
            allow_reports(burst, lane, {&burst.dst_route[lane], 1}, forwarding);
        }
    }
}

void allow_reports(const Burst& burst,
                   unsigned lane,
                   std::span<const routing::FibEntry* const> recipients,
                   const ForwardingState& forwarding) noexcept {
    if (forwarding.rate_limits == nullptr) [[likely]] {
        return;
    }
    for (const routing::FibEntry* const to : recipients) {
        if (to != nullptr && to->kind == routing::RouteKind::local &&
            forwarding.rate_limits->is_limited(to->endpoint.port)) {
            forwarding.rate_limits->allow_report(header_in(burst, lane), to->agent_slot);
        }
    }
}

}  // namespace posthaste::dataplane
