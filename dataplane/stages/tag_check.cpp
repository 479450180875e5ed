// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/tag_check.h"

#include <algorithm>
#include <cstring>

#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

using routing::SessionKey;

bool has_valid_tag(const Burst& burst,
                   unsigned lane,
                   const SessionKey& key,
                   routing::TagHash& hash) noexcept {
    const routing::FrameView& view = burst.view[lane];
    std::uint8_t* const tag = bytes_of(burst.frame[lane]) + view.message + routing::kAuthTagAt;
    std::uint64_t given = 0;
    std::memcpy(&given, tag, sizeof given);
    std::memset(tag, 0, sizeof given);
    hash.begin(key.bytes);
    std::size_t skip = view.message;
    std::size_t left = std::size_t{view.header_bytes} + view.payload_bytes;
    for (rte_mbuf* segment = burst.frame[lane]; left > 0; segment = segment->next, skip = 0) {
        const std::size_t bytes = std::min(left, segment->data_len - skip);
        hash.add(first_segment(segment).subspan(skip, bytes));
        left -= bytes;
    }
    const bool valid = hash.end() == given;
    std::memcpy(tag, &given, sizeof given);
    return valid;
}

}  // namespace

void check_tags(Burst& burst,
                const ForwardingState& forwarding,
                const routing::SessionKeys& keys,
                routing::TagHash& hash) noexcept {
    const PortView& port = forwarding.ports[burst.ingress];
    // A frame that re-enters the pipeline was verified on arrival. Its tag would no longer match,
    // because its lifetime field has changed since.
    const bool all = port.wants_tags() && burst.origin == Origin::received;
    const LaneMask lanes = (all ? burst.live : burst.live & burst.heartbeats) - burst.verified;
    for (const unsigned lane : lanes) {
        keys.prefetch(burst.src_route[lane]->agent_slot);
    }
    for (const unsigned lane : lanes) {
        const SessionKey key = keys.get(burst.src_route[lane]->agent_slot);
        const TagDemand demand = tag_demand(header_in(burst, lane), key, port.wants_keys);
        if (demand == TagDemand::none) {
            continue;
        }
        const bool valid = demand == TagDemand::verify && has_valid_tag(burst, lane, key, hash);
        const bool new_port =
            burst.heartbeats.has(lane) &&
            has_new_udp_port(bytes_of(burst.frame[lane]) + burst.view[lane].message, key);
        if (new_port && !valid) [[unlikely]] {
            burst.punt(lane, PuntClass::registration);
        } else if (new_port || !valid) [[unlikely]] {
            burst.drop(lane, valid ? routing::Drop::source_spoofed : routing::Drop::bad_tag);
        }
    }
}

}  // namespace posthaste::dataplane
