// SPDX-License-Identifier: BSD-3-Clause
#include "tools/daemon/address.h"

#include <arpa/inet.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>

#include "controlplane/files/descriptor.h"
#include "routing/base/listen_text.h"

namespace posthaste::link {

namespace {

std::unexpected<std::string> invalid_address(std::string_view text) {
    return std::unexpected("'" + std::string(text) +
                           "' is not a valid address; use PORT, HOST:PORT or [IPv6]:PORT" +
                           (text.contains("://") ? ", not a URL" : ""));
}

}  // namespace

std::expected<SocketAddress, std::string> SocketAddress::from_path(std::string_view path) {
    SocketAddress address;
    if (path.empty() || path.size() >= sizeof address.local.sun_path) {
        return std::unexpected<std::string>("the path of a Unix socket must have 1 to 107 bytes");
    }
    address.local.sun_family = AF_UNIX;
    std::ranges::copy(path, address.local.sun_path);
    return address;
}

bool SocketAddress::is_loopback() const {
    return any.sa_family == AF_INET ? ntohl(v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
                                    : std::memcmp(&v6.sin6_addr, &in6addr_loopback, 16) == 0;
}

std::string SocketAddress::to_text() const {
    if (is_unix()) {
        return local.sun_path;
    }
    std::array<char, NI_MAXHOST> host{};
    ::getnameinfo(&any, size(), host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
    const std::uint16_t port = ntohs(any.sa_family == AF_INET ? v4.sin_port : v6.sin6_port);
    return HostAndPort{host.data(), port}.to_text();
}

std::expected<HostAndPort, std::string> HostAndPort::from_text(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    const std::string_view port = text.substr(colon + 1);  // all of it without a colon
    std::string_view host = colon == text.npos ? "" : text.substr(0, colon);
    const bool bracketed = host.starts_with('[') && host.ends_with(']');
    host = bracketed ? host.substr(1, host.size() - 2) : host;
    HostAndPort result{.host = host.empty() ? "127.0.0.1" : std::string(host)};
    const auto [end, error] = std::from_chars(port.begin(), port.end(), result.port);
    if (error != std::errc() || end != port.end() ||
        host.find_first_of(bracketed ? "/ " : ":/ []") != host.npos) {
        return invalid_address(text);
    }
    return result;
}

std::expected<HostAndPort, std::string> HostAndPort::for_listener(
    std::string_view text, std::optional<std::uint16_t> usual_port) {
    const auto parts = routing::ListenText::split(text);
    const std::optional<std::uint16_t> port = parts.port_or(usual_port);
    if (!port || parts.host.empty() || parts.host.find_first_of("/ []") != text.npos) {
        return invalid_address(text);
    }
    if (parts.host != routing::ListenText::kAllAddresses) {
        return HostAndPort{std::string(parts.host), *port};
    }
    // A listener on :: also serves IPv4.
    const controlplane::Descriptor trial(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return HostAndPort{trial.is_open() ? "::" : "0.0.0.0", *port};
}

std::string HostAndPort::to_text() const {
    return (host.find(':') != host.npos ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

std::expected<std::vector<SocketAddress>, std::string> HostAndPort::resolve() const {
    const addrinfo hints{.ai_flags = AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    addrinfo* first = nullptr;
    const int error = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &first);
    if (error != 0) {
        return std::unexpected(std::string(::gai_strerror(error)));
    }
    std::vector<SocketAddress> addresses;
    for (const addrinfo* at = first; at != nullptr; at = at->ai_next) {
        SocketAddress address;
        std::memcpy(&address.v6, at->ai_addr, std::min<size_t>(at->ai_addrlen, sizeof address.v6));
        if (std::ranges::count(addresses, address.to_text(), &SocketAddress::to_text) == 0) {
            addresses.push_back(address);
        }
    }
    ::freeaddrinfo(first);
    return addresses;
}

}  // namespace posthaste::link
