// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/heartbeat.h"

#include <array>

#include "dataplane/stages/answer.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::dataplane {

namespace {

// The TLVs of an ack, with the state of this router. They are left out if they have no room.
class RouterNews {
  public:
    explicit RouterNews(const ForwardingState& forwarding) noexcept {
        if (forwarding.draining || forwarding.gives_agents_away) {
            put(routing::Tlv::agent_state, routing::AgentState::draining);
        }
        basic_bytes_ = bytes_;
        if (!forwarding.draining && !forwarding.acks_omit_condition &&
            forwarding.condition != routing::RouterCondition::well) {
            put(routing::Tlv::router_condition, forwarding.condition);
        }
        if (forwarding.heartbeat_ms != 0) {
            for (const std::uint8_t byte : interval_tlv(forwarding.heartbeat_ms)) {
                tlvs_[bytes_++] = byte;
            }
        }
        tlvs_[bytes_] = static_cast<std::uint8_t>(routing::Tlv::drained);
    }

    [[nodiscard]] std::span<const std::uint8_t> in_answer_to(const routing::WireHeader& heartbeat,
                                                             bool is_drained) const noexcept {
        const bool extended = (heartbeat.flags & routing::flag::extended) != 0;
        const std::size_t with_drained = bytes_ + routing::kTlvHeadBytes;
        if (extended && is_drained && with_drained <= heartbeat.payload_length) {
            return std::span(tlvs_).first(with_drained);
        }
        return std::span(tlvs_).first(extended ? bytes_ : basic_bytes_);
    }

  private:
    template <typename Value>
    void put(routing::Tlv type, Value value) noexcept {
        tlvs_[bytes_++] = static_cast<std::uint8_t>(type);
        tlvs_[bytes_++] = 1;
        tlvs_[bytes_++] = static_cast<std::uint8_t>(value);
    }

    std::array<std::uint8_t, 6 + sizeof(IntervalTlv) + routing::kTlvHeadBytes> tlvs_{};
    std::size_t bytes_ = 0;
    std::size_t basic_bytes_ = 0;
};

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
    const RouterNews news(forwarding);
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
        answer_request(
            burst,
            lane,
            routing::Type::ack,
            tx[burst.ingress],
            news.in_answer_to(header_in(burst, lane), burst.src_route[lane]->is_draining_here()),
            forwarding.has_outage ? routing::answer_flag::outage : 0);
    }
}

}  // namespace posthaste::dataplane
