// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/heartbeat.h"

#include <array>

#include "dataplane/stages/answer.h"
#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

// The state of this router, in the ack of a heartbeat that has room for it.
constexpr std::array<std::uint8_t, 3> kDraining = {
    static_cast<std::uint8_t>(routing::Tlv::agent_state),
    1,
    static_cast<std::uint8_t>(routing::AgentState::draining)};

// Stores the load in the heartbeat. If it has none or a malformed one, the last value stays.
void read_load(std::span<const std::uint8_t> payload,
               routing::LoadTable& loads,
               std::uint32_t agent_slot) noexcept {
    routing::TlvReader tlvs(payload);
    std::span<const std::uint8_t> told;
    while (tlvs.next()) {
        if (tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::load)) {
            told = tlvs.value();
        }
    }
    const auto load = tlvs.ok() ? routing::load_from_tlv(told) : std::nullopt;
    if (load) {
        loads.set(agent_slot, *load);
    }
}

}  // namespace

void renew_lease(routing::Fib& fib,
                 std::uint32_t agent_slot,
                 const routing::WireHeader& header,
                 std::span<const std::uint8_t> payload,
                 std::uint32_t now_ms) noexcept {
    if (fib.session_keys().advance(agent_slot, header.message)) {
        fib.touch(agent_slot, now_ms);
        read_load(payload, fib.loads(), agent_slot);
    }
}

void heartbeat(Burst& burst,
               const ForwardingState& forwarding,
               routing::Fib& fib,
               std::span<TxBacklog> tx) noexcept {
    const std::span<const std::uint8_t> state =
        forwarding.draining ? std::span(kDraining) : std::span<const std::uint8_t>();
    for (const unsigned lane : burst.live& burst.heartbeats) {
        const routing::FrameView& view = burst.view[lane];
        DCHECK(burst.src_route[lane] != nullptr);
        const std::span frame = first_segment(burst.frame[lane]);
        // The load is not read from several segments, which no heartbeat needs.
        const std::size_t payload =
            routing::frame_end(view) <= frame.size() ? view.payload_bytes : 0;
        renew_lease(fib,
                    burst.src_route[lane]->agent_slot,
                    header_in(burst, lane),
                    frame.subspan(std::size_t{view.message} + view.header_bytes, payload),
                    burst.now_ms);
        answer_request(burst, lane, routing::Type::ack, tx[burst.ingress], state);
    }
}

}  // namespace posthaste::dataplane
