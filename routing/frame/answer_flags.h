// SPDX-License-Identifier: BSD-3-Clause
// The header flags with which errors and query replies tell a client what to do next. Only the
// answer to an extended frame has them. Pure functions; any thread.
#pragma once

#include <cstdint>

#include "routing/frame/message.h"

namespace posthaste::routing {

namespace flag {
inline constexpr std::uint16_t extended = 256;    // the sender reads the flags below
inline constexpr std::uint16_t attempt = 0x7000;  // a number of the client; errors repeat it
// In a register: a gate has passed it on. The agent may live after its socket is closed.
inline constexpr std::uint16_t through_gate = 1'024;
}  // namespace flag

// In messages these bits have other meanings, which only clients know.
namespace answer_flag {
inline constexpr std::uint16_t unreachable = 512;  // registered, but cannot be reached now
inline constexpr std::uint16_t outage = 512;       // in an ack: publishers may miss this agent
inline constexpr std::uint16_t unsettled = 1'024;  // the router's tables may be incomplete
inline constexpr std::uint16_t taken = 2'048;      // the id is registered by another sender
inline constexpr std::uint16_t final = 32'768;     // a policy or an access rule has refused it
}  // namespace answer_flag

// Why a router cannot show that it knows all providers of a name.
enum class Missing : std::uint8_t {
    nothing,
    starting,      // it is joining, or its agents are registering again
    silent,        // another router does not respond, and is not declared failed yet
    lagging,       // claims are in transit or being installed
    table_full,    // this may last for days
    failing_over,  // providers were lost with their router
    restarted,     // a message is older than this router, which has no earlier sessions
};

// Whether the error says that the destination was not found in the tables.
[[nodiscard]] constexpr bool is_about_destination(ErrorCode code) noexcept {
    return code == ErrorCode::unknown_agent || code == ErrorCode::unknown_capability ||
           code == ErrorCode::no_available_provider;
}

// Whether it says that the capability has no provider to offer.
[[nodiscard]] constexpr bool lacks_provider(ErrorCode code) noexcept {
    return is_about_destination(code) && code != ErrorCode::unknown_agent;
}

// The flags of an answer of this type. `reasons`: the answer flags that hold.
[[nodiscard]] constexpr std::uint16_t flags_of_answer(std::uint16_t request,
                                                      Type type,
                                                      std::uint16_t reasons) noexcept {
    const std::uint16_t relayed = request & flag::relayed;
    if ((request & flag::extended) == 0) {
        return relayed;
    }
    if (type != Type::error && type != Type::query_reply) {
        return relayed | reasons;
    }
    const std::uint16_t attempt = type == Type::error ? request & flag::attempt : 0;
    return relayed | flag::extended | attempt | reasons;
}

}  // namespace posthaste::routing
