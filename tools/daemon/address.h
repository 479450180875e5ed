// SPDX-License-Identifier: BSD-3-Clause
// The addresses of servers and listeners.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace posthaste::link {

struct SocketAddress {
    union {
        sockaddr any;
        sockaddr_in v4;
        sockaddr_in6 v6;
        sockaddr_un local{};
    };

    // Of a Unix socket.
    [[nodiscard]] static std::expected<SocketAddress, std::string> from_path(std::string_view path);

    [[nodiscard]] bool is_unix() const { return any.sa_family == AF_UNIX; }

    [[nodiscard]] socklen_t size() const {
        return is_unix() ? sizeof local : any.sa_family == AF_INET ? sizeof v4 : sizeof v6;
    }

    [[nodiscard]] bool is_loopback() const;
    [[nodiscard]] std::string to_text() const;
};

struct HostAndPort {
    std::string host;
    std::uint16_t port = 0;

    // PORT, :PORT, HOST:PORT or [IPv6]:PORT. Without a host it is 127.0.0.1.
    [[nodiscard]] static std::expected<HostAndPort, std::string> from_text(std::string_view text);
    // An address to listen on; see routing::ListenText. Without `usual_port`, it must have a port.
    [[nodiscard]] static std::expected<HostAndPort, std::string> for_listener(
        std::string_view text, std::optional<std::uint16_t> usual_port);
    [[nodiscard]] std::string to_text() const;
    // Waits for the name server. Returns at least one address.
    [[nodiscard]] std::expected<std::vector<SocketAddress>, std::string> resolve() const;
};

}  // namespace posthaste::link
