// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/punt.h"

#include "dataplane/stages/recipient_mark.h"
#include "dataplane/stages/segments.h"
#include "routing/base/mix.h"

namespace posthaste::dataplane {

namespace {

// The source id of a request to the router is not checked yet, so its socket counts.
std::uint8_t sender_hash_of(const Burst& burst, unsigned lane) noexcept {
    if (burst.punt_class[lane] != PuntClass::registration) {
        return static_cast<std::uint8_t>(routing::AgentIdHash{}(header_in(burst, lane).source) >>
                                         56);
    }
    const routing::OuterSource from =
        routing::outer_source(bytes_of(burst.frame[lane]), burst.view[lane]);
    return static_cast<std::uint8_t>(
        routing::mix(routing::IpAddressHash{}(from.ip) + from.udp_port));
}

bool is_stats_report(const Burst& burst, unsigned lane) noexcept {
    return burst.view[lane].kind == routing::FrameKind::control &&
           header_in(burst, lane).type == static_cast<std::uint8_t>(routing::Type::stats_report);
}

}  // namespace

void punt(Burst& burst, PuntRings& rings) noexcept {
    for (const unsigned lane : burst.punted) {
        const PuntClass why = burst.punt_class[lane];
        const std::uint16_t adjacency =
            why == PuntClass::hold ? burst.adjacency[lane] : routing::kNoAdjacency;
        if (why == PuntClass::hold || why == PuntClass::capability) [[unlikely]] {
            mark_recipient(*burst.frame[lane], recipient_of(burst, lane));
        }
        Punted item{burst.frame[lane], burst.ingress, adjacency, why};
        const bool is_of_agent = why >= PuntClass::registration && burst.view[lane].message != 0;
        if (is_of_agent) {
            item.sender = sender_hash_of(burst, lane);
        }
        PuntRing& ring = rings[static_cast<std::size_t>(why)];
        // Messages to unknown agents may fill only half of the ring. The rest is for messages that
        // have a route and wait for a MAC address.
        const bool to_unknown = why == PuntClass::hold && adjacency == routing::kNoAdjacency;
        // Half a ring of registrations turns newcomers away.
        const unsigned places =
            ring.capacity() / (to_unknown || why == PuntClass::registration ? 2 : 1);
        // Stats reports stop well before that. Their senders retransmit them, so their loss does
        // not count as overload.
        const bool is_report = why == PuntClass::registration && is_stats_report(burst, lane);
        if ((to_unknown && ring.size() >= places) || (is_report && ring.size() >= places / 2) ||
            (is_of_agent && ring.has_used_its_share(item.sender, places)) || !ring.push(item)) {
            burst.punted.clear(lane);
            burst.unchecked.set(lane);
            burst.drop(lane,
                       to_unknown  ? routing::Drop::unknown_agent
                       : is_report ? routing::Drop::control_refused
                                   : routing::Drop::punt_full);
        }
    }
}

}  // namespace posthaste::dataplane
