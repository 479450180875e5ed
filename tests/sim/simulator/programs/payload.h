// SPDX-License-Identifier: BSD-3-Clause
// The data of the agents' messages. They begin with the label of tests/history/record.py.
#pragma once

#include <string>
#include <string_view>

#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/network/host.h"
#include "tools/client/c/posthaste.h"

namespace posthaste::sim {

// Providers copy this header of a request into the reply.
inline constexpr const char* kEchoHeader = "echo";

// The time of a ph_core: CLOCK_MONOTONIC of the running process.
[[nodiscard]] inline std::uint64_t now_us() noexcept {
    return (now() - Process::running().host().suspended_time) / kMicrosecond;
}

[[nodiscard]] inline std::string_view data_of(const ph_message& message) {
    return {reinterpret_cast<const char*>(message.data), message.bytes};
}

[[nodiscard]] std::string_view kind_of(std::string_view label);
// The label, with filling up to the length that it states.
[[nodiscard]] std::string payload_of(const std::string& label);
// Empty: the message has no such header.
[[nodiscard]] std::string_view echo_header_of(const ph_message& message);

}  // namespace posthaste::sim
