// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/detours.h"

#include <algorithm>
#include <cstring>

#include "dataplane/stages/rewrite.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Drop;

namespace {

// Chooses the next hop for a frame that this router relays between two other routers (a detour). A
// label in the frame names the destination router. Takes the place of resolve().
Drop aim_at_router(Burst& burst,
                   unsigned lane,
                   const ForwardingState& forwarding,
                   const routing::RouterMask& routers,
                   std::span<TxBacklog> tx) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const std::uint16_t label =
        routing::remove_detour_mark(bytes_of(burst.frame[lane]) + view.message, view.payload_bytes);
    const std::uint16_t router = routing::router_of_label(label);
    if (router >= forwarding.detour_labels.size() || forwarding.detour_labels[router] != label ||
        routers.out(router)) {
        return Drop::not_here;
    }
    const routing::FibEntry& route = forwarding.routers[router];
    const Adjacency* const first = forwarding.resolved(route.endpoint.adjacency);
    if (first == nullptr || first->detour != routing::kNoDetour) {
        return Drop::not_here;
    }
    const std::uint16_t path =
        forwarding.path_for(route.endpoint.adjacency, header_in(burst, lane));
    const Adjacency* const to = forwarding.resolved(path);
    if (to == nullptr) {
        return Drop::not_here;
    }
    if (!forwarding.ports[to->port].up) {
        return Drop::port_down;
    }
    if (!tx[to->port].reserve()) {
        return Drop::tx_full;
    }
    burst.aim(lane, &route);
    burst.adjacency[lane] = path;
    burst.egress[lane] = to->port;
    burst.flags[lane] = header_in(burst, lane).flags;
    return Drop::none;
}

}  // namespace

void pass_detours(Burst& burst,
                  const ForwardingState& forwarding,
                  const routing::RouterMask& routers,
                  std::span<TxBacklog> tx) noexcept {
    if (!burst.detours.any()) [[likely]] {
        return;
    }
    const LaneMask others = burst.live - burst.detours;
    const LaneMask admitted = burst.live & burst.detours;  // not dropped by check_routers()
    burst.live = admitted;
    for (const unsigned lane : admitted) {
        if (const Drop why = aim_at_router(burst, lane, forwarding, routers, tx);
            why != Drop::none) {
            burst.drop(lane, why);
        }
    }
    rewrite(burst, forwarding);
    burst.live = others;
}

void return_by_detour(Burst& burst,
                      unsigned lane,
                      const ForwardingState& forwarding,
                      const routing::Fib& fib) noexcept {
    namespace outer = routing::outer;
    const routing::FrameView& view = burst.view[lane];
    std::uint8_t* const ip = bytes_of(burst.frame[lane]) + view.l3;
    std::uint8_t* const message = ip + routing::ip_udp_bytes(view.family);
    const routing::AgentId* const agent =
        &reinterpret_cast<const routing::WireHeader*>(message)->destination;
    const routing::FibEntry* route = nullptr;
    fib.lookup({&agent, 1}, &route);
    const Adjacency* const via = route != nullptr && route->kind == routing::RouteKind::remote
                                     ? forwarding.resolved(route->endpoint.adjacency)
                                     : nullptr;
    if (via == nullptr || via->detour == routing::kNoDetour) {
        return;
    }
    const std::uint8_t* const to =
        ip +
        (view.family == routing::Family::ipv6 ? outer::kIpv6Destination : outer::kIpv4Destination);
    const auto is_at = [&](const Adjacency& router) {
        return router.ip.family == view.family &&
               std::memcmp(to, router.ip.bytes.data(), router.ip.size()) == 0;
    };
    // The frame may have come from any address of the intermediate router.
    const auto is_by = [&](const SpreadPath& path) {
        return is_at(forwarding.adjacencies[path.adjacency]);
    };
    if (is_at(*via) ||
        (via->relay != routing::kNoAdjacency &&
         std::ranges::any_of(forwarding.paths_of(forwarding.adjacencies[via->relay]), is_by))) {
        routing::mark_for_detour(message, via->detour);
    }
}

}  // namespace posthaste::dataplane
