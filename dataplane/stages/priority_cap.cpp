// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/priority_cap.h"

#include <cstddef>

#include "dataplane/stages/segments.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

void set_priority_level(std::uint8_t* message, std::uint8_t level) noexcept {
    using routing::outer::load;
    std::uint8_t* const priority = message + offsetof(routing::WireHeader, priority);
    const std::uint64_t before = load<std::uint16_t>(priority);
    *priority = static_cast<std::uint8_t>(level << 4 | (*priority & 0x0f));
    std::uint8_t* const field = message - routing::outer::kUdpBytes + routing::outer::kUdpChecksum;
    if (const std::uint64_t checksum = load<std::uint16_t>(field); checksum != 0) {
        // Incremental checksum update: RFC 1624, equation 3.
        const std::uint64_t sum =
            (checksum ^ 0xffff) + (before ^ 0xffff) + load<std::uint16_t>(priority);
        routing::outer::store(field, routing::outer::udp_checksum_of(sum));
    }
}

SenderCaps::Exceeded SenderCaps::exceeded_by(
    LaneMask lanes,
    const std::array<const routing::WireHeader*, kBurstMax>& headers) const noexcept {
    std::array<const routing::AgentId*, kBurstMax> sources{};
    std::size_t count = 0;
    LaneMask candidates;
    for (const unsigned lane : lanes) {
        if (headers[lane]->priority_level() > caps.lowest()) {
            candidates.set(lane);
            sources[count++] = &headers[lane]->source;
        }
    }
    Exceeded exceeded;
    if (count == 0) {
        return exceeded;
    }
    std::array<const routing::FibEntry*, kBurstMax> entries{};
    fib.lookup({sources.data(), count}, entries.data());
    std::size_t next = 0;
    for (const unsigned lane : candidates) {
        const routing::FibEntry* const sender = entries[next++];
        if (sender != nullptr && sender->kind == routing::RouteKind::local &&
            headers[lane]->priority_level() > caps.of(sender->tenant)) {
            exceeded.lanes.set(lane);
            exceeded.cap[lane] = caps.of(sender->tenant);
        }
    }
    return exceeded;
}

void lower_priorities(LaneMask lanes,
                      const std::array<std::uint8_t*, kBurstMax>& messages,
                      const SenderCaps& senders) noexcept {
    std::array<const routing::WireHeader*, kBurstMax> headers{};
    for (const unsigned lane : lanes) {
        headers[lane] = reinterpret_cast<const routing::WireHeader*>(messages[lane]);
    }
    const SenderCaps::Exceeded exceeded = senders.exceeded_by(lanes, headers);
    for (const unsigned lane : exceeded.lanes) {
        set_priority_level(messages[lane], exceeded.cap[lane]);
    }
}

void cap_priorities(Burst& burst, const SenderCaps& senders) noexcept {
    const LaneMask lanes = burst.live - burst.heartbeats;
    std::array<std::uint8_t*, kBurstMax> messages{};
    for (const unsigned lane : lanes) {
        messages[lane] = bytes_of(burst.frame[lane]) + burst.view[lane].message;
    }
    lower_priorities(lanes, messages, senders);
}

}  // namespace posthaste::dataplane
