// SPDX-License-Identifier: BSD-3-Clause
// What the gate counts. In each direction, received frames are sent or dropped.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace posthaste::gate {

// Why the gate has refused or ended a connection.
enum class Refusal : std::uint8_t {
    not_the_proxy,
    handshakes_full,
    timeout,
    tls,
    request,
    origin,
    address_full,
    full,
    gave_way,
    no_socket,
    protocol,
    no_router,
    proxy_protocol,
    revoked,
    certificate_expired,
};
inline constexpr std::array<std::string_view, 15> kRefusalNames = {"not_the_proxy",
                                                                   "handshakes_full",
                                                                   "timeout",
                                                                   "tls",
                                                                   "request",
                                                                   "origin",
                                                                   "address_full",
                                                                   "full",
                                                                   "gave_way",
                                                                   "no_socket",
                                                                   "protocol",
                                                                   "no_router",
                                                                   "proxy_protocol",
                                                                   "revoked",
                                                                   "certificate_expired"};

struct Counters {
    struct Direction {
        std::uint64_t received = 0;
        std::uint64_t bytes = 0;  // that were received
        std::uint64_t sent = 0;
    };

    Direction to_router;
    std::uint64_t dropped_source = 0;  // the connection may not send in that name
    std::uint64_t dropped_socket = 0;  // the kernel has not taken it
    Direction to_client;
    std::uint64_t dropped_queue = 0;  // the client does not read
    std::uint64_t dropped_malformed = 0;
    std::uint64_t dropped_stray = 0;  // for no agent of the connection
    std::uint64_t opened = 0;
    std::uint64_t expired = 0;            // by --max-connection-age
    std::uint64_t refused_registers = 0;  // they are among dropped_source
    std::uint64_t replaced_sockets = 0;   // the router had another agent at their address
    std::uint64_t failed_reloads = 0;
    std::array<std::uint64_t, kRefusalNames.size()> refused{};

    void count(Refusal reason) { ++refused[static_cast<std::size_t>(reason)]; }
};

}  // namespace posthaste::gate
