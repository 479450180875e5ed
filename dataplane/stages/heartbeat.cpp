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
void read_load(std::span<const std::uint8_t> frame,
               const routing::FrameView& view,
               routing::LoadTable& loads,
               std::uint32_t agent_slot) noexcept {
    if (view.payload_bytes == 0 || routing::frame_end(view) > frame.size()) [[likely]] {
        return;  // the second case: several segments, which no heartbeat needs
    }
    routing::TlvReader tlvs(
        frame.subspan(std::size_t{view.message} + view.header_bytes, view.payload_bytes));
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

void heartbeat(Burst& burst,
               const ForwardingState& forwarding,
               routing::Fib& fib,
               std::span<TxBacklog> tx) noexcept {
    const std::span<const std::uint8_t> state =
        forwarding.draining ? std::span(kDraining) : std::span<const std::uint8_t>();
    for (const unsigned lane : burst.live& burst.heartbeats) {
        const routing::FrameView& view = burst.view[lane];
        DCHECK(burst.src_route[lane] != nullptr);
        const routing::FibEntry& sender = *burst.src_route[lane];
        if (fib.session_keys().advance(sender.agent_slot, header_in(burst, lane).message)) {
            fib.touch(sender, burst.now_ms);
            read_load(first_segment(burst.frame[lane]), view, fib.loads(), sender.agent_slot);
        }
        answer_request(burst, lane, routing::Type::ack, tx[burst.ingress], state);
    }
}

}  // namespace posthaste::dataplane
