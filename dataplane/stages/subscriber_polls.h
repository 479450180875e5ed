// SPDX-License-Identifier: BSD-3-Clause
// Tells the control thread about local subscribers that a publisher polls for an ACK and that have
// sent no recent heartbeat. A router with many agents checks whether an idle agent is alive only if
// it sees frames go to that agent, and its random sampling of frames would miss the few polls.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/stages/capability_tables.h"
#include "dataplane/stages/route_use.h"
#include "routing/frame/client_flags.h"

namespace posthaste::dataplane {

inline constexpr std::uint16_t kPollFlags = routing::flag::probe | routing::flag::part;

// `lanes`: the frames that the fast path has finished, or those with a checked source after
// capability(). Leaves half of the ring `uses` free for RouteSampler.
inline void report_polled_subscribers(const Burst& burst,
                                      LaneMask lanes,
                                      const CapabilityTables& tables,
                                      SpscRing<RouteUse>& uses) noexcept {
    constexpr std::int32_t kRecentHeartbeatMs = 1'000;
    if (tables.forwarding.heartbeat_ms == 0) [[likely]] {
        return;
    }
    const routing::Fib& fib = tables.fib;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = sampled_header(burst, lane);
        if ((header.flags & kPollFlags) != kPollFlags) [[likely]] {
            continue;
        }
        const routing::AgentId* const agent = &header.destination;
        const routing::FibEntry* route = nullptr;
        fib.lookup(std::span(&agent, 1), &route);
        if (route == nullptr || route->kind != routing::RouteKind::local) {
            continue;
        }
        const auto quiet_ms = static_cast<std::int32_t>(burst.now_ms - fib.last_heard_ms(*route));
        if (quiet_ms > kRecentHeartbeatMs && uses.size() < uses.capacity() / 2) {
            static_cast<void>(uses.push({.agent_slot = route->agent_slot, .is_extra = true}));
        }
    }
}

}  // namespace posthaste::dataplane
