// SPDX-License-Identifier: BSD-3-Clause
// SlowReason: why the fast path left a received frame to the pipeline stages (the slow path).
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "routing/base/term.h"

namespace posthaste::dataplane {

enum class SlowReason : std::uint8_t {
    control,
    invalid,
    headers,
    sender,
    destination,
    multicast,
    policy,
    egress,
    shed,
    traced,
    unavailable,
    access,
    over_limit,
    count
};

inline constexpr unsigned kSlowReasonCount = static_cast<unsigned>(SlowReason::count);

// Name and description of each SlowReason, in enum order.
inline constexpr routing::Term kSlowReasons[] = {
    {"control", "Registrations, queries, ARP, VRRP, BGP and path probes."},
    {"invalid", "Frames that are malformed, or not for this port."},
    {"headers",
     "Frames with IP options, padding, several segments or a VLAN tag of 0. Errors from other "
     "routers. Frames to IPv6 without a UDP checksum."},
    {"sender",
     "Frames from an agent not registered at that endpoint, or with an invalid tag. All messages "
     "on a port with rate limits and source_check = off."},
    {"destination",
     "Frames to an agent that is unknown, stopped or has moved, or whose next hop is not resolved. "
     "Frames whose capability name does not match their capability id."},
    {"multicast", "Pub/sub messages."},
    {"policy",
     "Messages that a content policy drops, mirrors or redirects. Fragments on a port that has a "
     "policy in their direction."},
    {"egress",
     "Frames to a port that is down or full, or that has too small an MTU or no source address. "
     "Frames on a partial path."},
    {"shed", "Frames that are dropped under overload."},
    {"traced", "Frames being traced."},
    {"unavailable",
     "All frames on a CPU without AVX2 and AES. Heartbeats while the router is shutting down, is "
     "isolated or has no route exchange session, and those of draining agents."},
    {"access",
     "Frames denied or counted by an access rule, or whose first provider denies the sender. With "
     "access rules, also frames from unregistered senders."},
    {"over_limit", "Frames rejected by a rate limit."},
};

inline constexpr std::array<std::string_view, kSlowReasonCount> kSlowReasonNames =
    routing::term_names(kSlowReasons);

// Whether frames with this reason are included when computing the fraction of messages and
// heartbeats that took the fast path.
[[nodiscard]] constexpr bool counts_for_share(SlowReason reason) noexcept {
    return reason != SlowReason::control && reason != SlowReason::invalid &&
           reason != SlowReason::over_limit;
}

}  // namespace posthaste::dataplane
