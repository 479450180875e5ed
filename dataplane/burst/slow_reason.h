// SPDX-License-Identifier: BSD-3-Clause
// SlowReason: why the fast path left a received frame to the stages.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace posthaste::dataplane {

enum class SlowReason : std::uint8_t {
    control,      // no message or heartbeat: a registration, ARP, a path test
    invalid,      // malformed, or not for this port
    headers,      // valid, but rare: IP options, several segments, padding, an error of a router
    sender,       // not registered where the frame came from, or its tag is wrong
    destination,  // unknown, stopped or not resolved; a capability name that is new to the worker
    multicast,    // to all providers
    policy,       // the ingress or the egress port has one
    egress,       // the port is down or full, or has too small an MTU or no source address
    shed,         // dropped under overload
    traced,       // a trace follows it through the stages
    unavailable,  // a CPU without AVX2 and AES; heartbeats whose acks have TLVs
    access,       // an access rule does not allow it, or the sender's tenant is not known
    over_limit,   // refused by a rate limit
    count
};

inline constexpr unsigned kSlowReasonCount = static_cast<unsigned>(SlowReason::count);

inline constexpr std::array<std::string_view, kSlowReasonCount> kSlowReasonNames = {
    "control",
    "invalid",
    "headers",
    "sender",
    "destination",
    "multicast",
    "policy",
    "egress",
    "shed",
    "traced",
    "unavailable",
    "access",
    "over_limit",
};

static_assert(!kSlowReasonNames.back().empty(), "every SlowReason has a name");

// Whether frames with this reason count for the fast path's share, which is that of the messages
// and heartbeats.
[[nodiscard]] constexpr bool counts_for_share(SlowReason reason) noexcept {
    return reason != SlowReason::control && reason != SlowReason::invalid &&
           reason != SlowReason::over_limit;
}

}  // namespace posthaste::dataplane
