// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/source_check.h"

#include "dataplane/stages/segments.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Drop;
using routing::Endpoint;
using routing::FrameKind;
namespace outer = routing::outer;

namespace {

// Compares IP and MAC address, or only the IP address if the MAC address is not resolved. The UDP
// source port is not compared, since a sender may vary it by conversation.
bool comes_from(const Endpoint& endpoint,
                const ForwardingState& forwarding,
                const std::uint8_t* frame,
                const routing::FrameView& view) noexcept {
    const routing::Mac* const mac = forwarding.mac_of(endpoint);
    return outer::has_source(frame + view.l3, view.family, endpoint.ip) &&
           (mac == nullptr || outer::same_mac(frame + outer::kMacSource, *mac));
}

// Checks the source of a lane. If the next hop to the source is inlined, it has all addresses
// needed.
Drop verdict(const Burst& burst,
             unsigned lane,
             SourceCheck check,
             const ForwardingState& forwarding) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const std::uint8_t* const frame = bytes_of(burst.frame[lane]);
    if (const routing::NextHop& hop = burst.src_nexthop[lane]; hop.is_local()) [[likely]] {
        const bool right = hop.port() == burst.ingress &&
                           (check == SourceCheck::port ||
                            comes_from(routing::endpoint_of(hop), forwarding, frame, view));
        return right ? Drop::none : Drop::source_spoofed;
    }
    const routing::FibEntry* const sender = burst.src_route[lane];
    if (sender == nullptr || sender->kind != routing::RouteKind::local) {
        return Drop::source_unknown;
    }
    const bool right =
        sender->endpoint.port == burst.ingress &&
        (check == SourceCheck::port || comes_from(sender->endpoint, forwarding, frame, view));
    return right ? Drop::none : Drop::source_spoofed;
}

}  // namespace

void source_check(Burst& burst, const ForwardingState& forwarding) noexcept {
    const PortView& port = forwarding.ports[burst.ingress];
    if (port.role != Role::edge) {
        return;
    }
    for (const unsigned lane : burst.live) {
        const routing::FrameView& view = burst.view[lane];
        const SourceCheck check =
            view.kind == FrameKind::heartbeat ? SourceCheck::strict : port.source_check;
        if (check == SourceCheck::off) {
            continue;
        }
        const Drop why = verdict(burst, lane, check, forwarding);
        if (why == Drop::none) [[likely]] {
            continue;
        }
        if (view.kind == FrameKind::heartbeat && burst.src_route[lane] != nullptr) {
            burst.punt(lane, PuntClass::registration);
        } else {
            burst.drop(lane, why);
        }
    }
}

}  // namespace posthaste::dataplane
