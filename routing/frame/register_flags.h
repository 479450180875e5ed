// SPDX-License-Identifier: BSD-3-Clause
// The header flags with which a library or gate describes the origin of a register.
#pragma once

#include <cstdint>

namespace posthaste::routing::flag {

// Set by a gate: its client is on the gate's own host, or has a verified certificate.
inline constexpr std::uint16_t trusted_client = 2'048;
// The sender knows of no other agent on this socket. If the router has one there, or had one a
// moment ago, it answers with `conflict`, and the sender opens another socket.
inline constexpr std::uint16_t new_socket = 32'768;

}  // namespace posthaste::routing::flag
