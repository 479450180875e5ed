// SPDX-License-Identifier: BSD-3-Clause
// A report for a basic sender, which a router makes in the name of the message's receiver. Such a
// sender acts on nothing else (routing/agent-protocol.md). Any lcore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/frame.h"

namespace posthaste::routing {

// In fragments. A message in one frame has one.
struct BasicReport {
    std::uint16_t count = 1;
    std::uint16_t arrived = 1;  // without a gap
    std::uint16_t missing = 0;  // after those; the sender repeats them
};

// Turns what answer_in_place() has made of the message with this view into the report, and returns
// its length. `frame` has room for 26 bytes of payload.
[[nodiscard]] std::size_t turn_into_report(std::uint8_t* frame,
                                           FrameView view,
                                           const AgentId& receiver,
                                           const BasicReport& report) noexcept;

}  // namespace posthaste::routing
