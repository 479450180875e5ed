// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/listening.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <format>
#include <fstream>
#include <string>

#include "controlplane/files/descriptor.h"

namespace posthaste::link {

using controlplane::Descriptor;

// The kernel sends to an address of its own from that address. Connecting UDP sends nothing.
bool is_own_address(const SocketAddress& address) {
    const Descriptor probe(::socket(address.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    SocketAddress source;
    socklen_t size = sizeof source.v6;
    if (::connect(probe.get(), &address.any, address.size()) != 0 ||
        ::getsockname(probe.get(), &source.any, &size) != 0) {
        return false;
    }
    return address.is_loopback() ||
           (address.any.sa_family == AF_INET
                ? source.v4.sin_addr.s_addr == address.v4.sin_addr.s_addr
                : std::memcmp(&source.v6.sin6_addr, &address.v6.sin6_addr, sizeof(in6_addr)) == 0);
}

namespace {

// As /proc/net/tcp and tcp6 show a socket that listens (proc(5)).
std::string row_of(const SocketAddress& address) {
    const bool is_v4 = address.any.sa_family == AF_INET;
    std::string row = ": ";
    for (std::size_t word = 0; word < (is_v4 ? 1U : 4U); ++word) {
        row += std::format(
            "{:08X}", is_v4 ? address.v4.sin_addr.s_addr : address.v6.sin6_addr.s6_addr32[word]);
    }
    return std::format(
        "{}:{:04X} {:0{}}:0000 0A", row, ntohs(address.v4.sin_port), 0, is_v4 ? 8 : 32);
}

// qemu-user, which runs the tests for arm64, refuses sock_diag(7) sockets. This takes longer.
bool is_listed_in_proc(const SocketAddress& address) {
    const auto wildcard = [&](sa_family_t family) {
        return row_of({.v6 = {.sin6_family = family, .sin6_port = address.v4.sin_port}});
    };
    const std::array rows = {row_of(address), wildcard(address.any.sa_family), wildcard(AF_INET6)};
    for (const char* const path : {"/proc/net/tcp", "/proc/net/tcp6"}) {
        std::ifstream table(path);
        for (std::string line; std::getline(table, line);) {
            if (std::ranges::any_of(
                    rows, [&](const std::string& row) { return line.find(row) != line.npos; })) {
                return true;
            }
        }
    }
    return false;
}

// The kernel looks the socket up as it would for a new connection, so a wildcard counts.
bool has_tcp_listener(const SocketAddress& address) {
    struct {
        nlmsghdr header;
        inet_diag_req_v2 wanted;
    } question{};

    question.header = {.nlmsg_len = sizeof question,
                       .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                       .nlmsg_flags = NLM_F_REQUEST};
    question.wanted.sdiag_family = static_cast<std::uint8_t>(address.any.sa_family);
    question.wanted.sdiag_protocol = IPPROTO_TCP;
    inet_diag_sockid& id = question.wanted.id;
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
    if (address.any.sa_family == AF_INET) {
        id.idiag_sport = address.v4.sin_port;
        id.idiag_src[0] = address.v4.sin_addr.s_addr;
    } else {
        id.idiag_sport = address.v6.sin6_port;
        std::memcpy(id.idiag_src, &address.v6.sin6_addr, sizeof id.idiag_src);
    }

    struct {
        nlmsghdr header;
        inet_diag_msg found;
    } answer{};

    const Descriptor kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
    if (!kernel.is_open()) {
        return is_listed_in_proc(address);
    }
    return ::send(kernel.get(), &question, sizeof question, 0) > 0 &&
           ::recv(kernel.get(), &answer, sizeof answer, MSG_DONTWAIT) == sizeof answer &&
           answer.header.nlmsg_type == SOCK_DIAG_BY_FAMILY &&
           answer.found.idiag_state == TCP_LISTEN;
}

// A socket of the wrong type is told so, and the server notices nothing (unix(7)).
bool has_unix_socket(const SocketAddress& address) {
    const Descriptor probe(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return ::connect(probe.get(), &address.any, address.size()) != 0 && errno == EPROTOTYPE;
}

}  // namespace

bool has_listener(const SocketAddress& address) {
    return address.is_unix() ? has_unix_socket(address)
                             : is_own_address(address) && has_tcp_listener(address);
}

}  // namespace posthaste::link
