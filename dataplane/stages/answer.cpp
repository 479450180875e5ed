// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/answer.h"

#include "dataplane/stages/detours.h"
#include "dataplane/stages/error_flags.h"
#include "dataplane/stages/error_text.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::dataplane {

using routing::ErrorCode;

namespace {

// If view.message is set, the frame arrived intact and its source id can be trusted for an answer.
bool wants_answer(const Burst& burst, unsigned lane) noexcept {
    const routing::FrameView& view = burst.view[lane];
    return view.message != 0 && error_of(burst.reason[lane]) != ErrorCode::none &&
           wants_error(header_of(bytes_of(burst.frame[lane]), view));
}

}  // namespace

void turn_into_error(Burst& burst,
                     unsigned lane,
                     std::span<const std::uint8_t> tlvs,
                     std::uint16_t reasons) noexcept {
    const std::size_t bytes = routing::answer_in_place(first_segment(burst.frame[lane]),
                                                       burst.view[lane],
                                                       routing::Type::error,
                                                       error_of(burst.reason[lane]),
                                                       tlvs,
                                                       reasons);
    shorten(burst, lane, static_cast<std::uint32_t>(bytes));
    burst.answered.set(lane);
}

void answer(Burst& burst,
            const ForwardingState& forwarding,
            const CapabilityTables* tables,
            routing::TokenBucket& rate,
            TxBacklog& tx) noexcept {
    for (const unsigned lane : burst.dropped - burst.answered) {
        if (!wants_answer(burst, lane)) {
            continue;
        }
        if (!forwarding.ports[burst.ingress].up || !rate.take(burst.now_ms) || !tx.reserve()) {
            burst.answer_refused.set(lane);
            continue;
        }
        const ErrorText text(burst, lane);
        const std::uint16_t reasons = error_flags(burst, lane, forwarding, tables) |
                                      (text.says_taken() ? routing::answer_flag::taken : 0);
        turn_into_error(burst, lane, text.tlvs(), reasons);
        if (forwarding.has_detours && tables != nullptr &&
            forwarding.ports[burst.ingress].role == Role::fabric) [[unlikely]] {
            return_by_detour(burst, lane, forwarding, tables->fib);
        }
    }
}

void answer_request(Burst& burst,
                    unsigned lane,
                    routing::Type type,
                    TxBacklog& tx,
                    std::span<const std::uint8_t> tlvs) noexcept {
    if (!tx.reserve()) {
        burst.drop(lane, routing::Drop::tx_full);
        return;
    }
    const std::size_t bytes = routing::answer_in_place(
        first_segment(burst.frame[lane]), burst.view[lane], type, ErrorCode::none, tlvs);
    shorten(burst, lane, static_cast<std::uint32_t>(bytes));
    burst.finish(lane, burst.ingress);
}

}  // namespace posthaste::dataplane
