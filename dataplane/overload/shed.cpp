// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/shed.h"

#include <algorithm>

#include "dataplane/stages/segments.h"
#include "dataplane/trains/queue_room.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

namespace {

// The header of a frame that looks like a message; null for all others.
const routing::WireHeader* apparent_message(const rte_mbuf& frame) noexcept {
    namespace outer = routing::outer;
    const auto* const bytes = rte_pktmbuf_mtod(&frame, const std::uint8_t*);
    if (frame.data_len <
        routing::outer_bytes(routing::Family::ipv4, false) + routing::kHeaderBytesMin) {
        return nullptr;
    }
    const bool tagged = outer::load_be16(bytes + outer::kEthertype) == outer::kEthertypeTag;
    const std::uint8_t* const ip = bytes + outer::kEthernetBytes + (tagged ? outer::kTagBytes : 0);
    const std::uint16_t ethertype = outer::load_be16(ip - 2);
    const bool ipv4 = ethertype == outer::kEthertypeIpv4;
    const std::uint8_t* const message =
        ip + (ipv4 ? (ip[0] & 0x0fU) * 4 : outer::kIpv6Bytes) + outer::kUdpBytes;
    if ((!ipv4 && ethertype != outer::kEthertypeIpv6) || ip[ipv4 ? 9 : 6] != outer::kProtocolUdp ||
        message + routing::kHeaderBytesMin > bytes + frame.data_len) {
        return nullptr;
    }
    const auto* const header = reinterpret_cast<const routing::WireHeader*>(message);
    const auto type = static_cast<routing::Type>(header->type);
    const bool is_message = type == routing::Type::message || type == routing::Type::detour_message;
    return header->magic == routing::kMagic && is_message ? header : nullptr;
}

// The wire format names the priorities 1 low, 5 normal, 8 high and 10 critical.
ShedClass class_by_priority(const routing::WireHeader& header) noexcept {
    const unsigned level = header.priority_level();
    return static_cast<ShedClass>((level >= 2 ? 1 : 0) + (level >= 6 ? 1 : 0) +
                                  (level >= 9 ? 1 : 0));
}

}  // namespace

ShedClass shed_class_of(const rte_mbuf& frame) noexcept {
    const routing::WireHeader* const header = apparent_message(frame);
    return header == nullptr ? ShedClass::kept : class_by_priority(*header);
}

ShedClass ShedClassifier::next(const rte_mbuf& frame) noexcept {
    const routing::WireHeader* const header = apparent_message(frame);
    const ShedClass of = header == nullptr ? ShedClass::kept : class_by_priority(*header);
    const bool spared = header != nullptr && spares(*header, of);
    return spared || (frame.ol_flags & kQueueHasRoom) != 0 ? ShedClass::spared : of;
}

// The majority vote of Boyer and Moore, with a bounded lead. Among many agents the lead changes
// hands all the time, so it must be clear before it counts. The bound lets the next agent take
// over before half a ring of its frames waits, as when a long answer follows a long request.
bool ShedClassifier::leads(Vote& vote, const routing::AgentId& source) const noexcept {
    if (vote.lead == 0) {
        vote.leader = source;
    }
    if (source != vote.leader) {
        --vote.lead;
        return false;
    }
    vote.lead = std::min(vote.lead + 1, ring_frames_ / 4);
    return vote.lead > ring_frames_ / 8;
}

bool ShedClassifier::spares(const routing::WireHeader& header, ShedClass of) noexcept {
    // Flags of routing/agent-protocol.md.
    constexpr std::uint16_t kAcknowledge = 64;
    constexpr std::uint16_t kReport = 128;
    outranked_ -= outranked_ != 0 ? 1 : 0;
    if ((header.flags & kReport) != 0) {
        return leads(receivers_, header.source);
    }
    if ((header.flags & kAcknowledge) != 0 && leads(senders_, header.source)) {
        of_sender_ = of;
        return outranked_ == 0;
    }
    if (of > of_sender_ && header.source != senders_.leader) {
        outranked_ = ring_frames_;
    }
    return false;
}

void shed(Burst& burst, const PortView& port, routing::TokenBucket errors) noexcept {
    bool may_answer = true;
    for (const unsigned lane : burst.live) {
        rte_mbuf* const frame = burst.frame[lane];
        routing::FrameView& view = burst.view[lane];
        view = {};
        burst.reason[lane] = routing::Drop::shed;
        burst.slow_reason[lane] = SlowReason::shed;
        // A peer that shares the buffer may have changed it.
        const routing::WireHeader* const header = apparent_message(*frame);
        if (header == nullptr || !wants_error(*header)) {
            continue;
        }
        may_answer = may_answer && errors.take(burst.now_ms);
        if (!may_answer) {
            burst.answer_refused.set(lane);
            continue;
        }
        const routing::ParseResult parsed = routing::parse_frame(
            first_segment(frame), frame->pkt_len, port.rules, hint_of(*frame), view);
        if (parsed.drop != routing::Drop::none ||
            (parsed.checksum_pending && udp_checksum_over_chain(frame, view) != 0)) {
            view.message = 0;
        }
    }
    burst.dropped |= burst.live;
    burst.live = LaneMask();
}

}  // namespace posthaste::dataplane
