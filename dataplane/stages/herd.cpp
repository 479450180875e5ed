// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/herd.h"

#include <algorithm>
#include <array>
#include <optional>

#include "dataplane/stages/answer.h"
#include "dataplane/stages/error_text.h"
#include "dataplane/stages/segments.h"
#include "routing/base/mix.h"

namespace posthaste::dataplane {

namespace {

bool is_request(const Burst& burst, unsigned lane, routing::Type type) noexcept {
    return burst.view[lane].kind == routing::FrameKind::control &&
           header_in(burst, lane).type == static_cast<std::uint8_t>(type);
}

bool asks_for_cookie(const Burst& burst, unsigned lane) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const std::span frame = first_segment(burst.frame[lane]);
    if (!is_request(burst, lane, routing::Type::register_agent) ||
        routing::frame_end(view) > frame.size()) {
        return false;
    }
    bool has_key = false;
    routing::TlvReader tlvs(
        frame.subspan(std::size_t{view.message} + view.header_bytes, view.payload_bytes));
    while (tlvs.next()) {
        if (tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::cookie)) {
            return false;
        }
        has_key = has_key || tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::public_key);
    }
    return has_key;
}

// Whether a heartbeat was dropped because its session key is no longer valid (SessionKey::kLost).
// Such a heartbeat has passed the source address check, so an error response goes only to the
// registered agent, as its ack would have.
bool has_ended_key(const Burst& burst, unsigned lane, const routing::SessionKeys& keys) noexcept {
    return burst.reason[lane] == routing::Drop::bad_tag && burst.heartbeats.has(lane) &&
           keys.get(burst.src_route[lane]->agent_slot).rules_version == routing::SessionKey::kLost;
}

// Returns how many ms a rejected agent should wait before it retries; nullopt: send no response. If
// the router registers agents slowly, herd.schedule may run out of retry times. The remaining
// agents get a random wait between half and all of kWaitMaxMs, because a client without a response
// would retry four times per second.
std::optional<std::uint32_t> take_retry_time(const Burst& burst,
                                             unsigned lane,
                                             const ForwardingState& forwarding,
                                             Herd& herd) noexcept {
    constexpr std::uint32_t kHalfMs = routing::RetrySchedule::kWaitMaxMs / 2;
    const std::uint32_t limit = forwarding.registrations_per_second;
    const std::uint32_t rate = std::min(limit, forwarding.retries_per_second);
    const auto wait_ms = herd.schedule.take(burst.now_ms, rate);
    if (wait_ms || rate == limit || !herd.overflow.take(burst.now_ms, limit - rate)) {
        return wait_ms;
    }
    const std::uint64_t drawn = routing::mix(header_in(burst, lane).conversation + burst.now_ms);
    return kHalfMs + static_cast<std::uint32_t>(drawn % kHalfMs);
}

}  // namespace

void turn_away_newcomers(Burst& burst, const PuntRing& registrations) noexcept {
    if (!burst.punted.any() || registrations.size() < registrations.capacity() / 2 ||
        !registrations.has_used_its_part(burst.ingress)) [[likely]] {
        return;
    }
    for (const unsigned lane : burst.punted) {
        if (burst.punt_class[lane] == PuntClass::registration && asks_for_cookie(burst, lane)) {
            burst.punted.clear(lane);
            burst.unchecked.set(lane);
            burst.drop(lane, routing::Drop::punt_full);
        }
    }
}

void answer_herd(Burst& burst,
                 const ForwardingState& forwarding,
                 const routing::SessionKeys& keys,
                 Herd& herd,
                 TxBacklog& tx) noexcept {
    const PortView& port = forwarding.ports[burst.ingress];
    const bool answers = port.up && port.error_rate > 0;
    for (const unsigned lane : burst.dropped) {
        if (has_ended_key(burst, lane, keys)) {
            if (answers && tx.reserve()) {
                turn_into_error(burst, lane, ErrorText(burst, lane).tlvs(), 0);
            }
        } else if (burst.reason[lane] == routing::Drop::punt_full &&
                   (is_request(burst, lane, routing::Type::register_agent) ||
                    is_request(burst, lane, routing::Type::deregister))) {
            const auto wait_ms = take_retry_time(burst, lane, forwarding, herd);
            const std::uint32_t back_at_ms = burst.now_ms + herd.schedule.wait_ms();
            if (herd.back_at_ms.read() != back_at_ms) {
                herd.back_at_ms.set(back_at_ms);
            }
            if (wait_ms && answers && tx.reserve()) {
                std::array<std::uint8_t, routing::kTlvHeadBytes + sizeof(std::uint32_t)> told{};
                routing::TlvWriter(told).put_u32(routing::Tlv::retry_ms, *wait_ms);
                turn_into_error(burst, lane, told, 0);
            }
        }
    }
}

}  // namespace posthaste::dataplane
