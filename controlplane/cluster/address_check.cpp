// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/address_check.h"

#include <cerrno>
#include <charconv>
#include <cstring>
#include <format>
#include <fstream>
#include <sstream>

#include "controlplane/cluster/kernel_address.h"
#include "controlplane/config/listen_addresses.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kListens = "0A";  // state of a TCP socket in /proc/net/tcp

// The address as /proc/net shows it: words of four bytes, each as a number of this machine.
std::string address_in_proc(const routing::IpAddress& ip) {
    const std::size_t bytes = ip.family == routing::Family::ipv4 ? 4 : 16;
    std::string text;
    for (std::size_t at = 0; at < bytes; at += 4) {
        std::uint32_t word = 0;
        std::memcpy(&word, ip.bytes.data() + at, sizeof word);
        text += std::format("{:08X}", word);
    }
    return text;
}

}  // namespace

std::optional<std::string> not_an_own_address(const SocketAddress& local) {
    // With port 0 the kernel chooses a free port.
    const KernelAddress address = kernel_address(socket_address(ip_of(local), 0));
    const Descriptor socket(::socket(address.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (socket.is_open() && ::bind(socket.get(), address.get(), address.length) == 0) {
        return std::nullopt;
    }
    return errno == EADDRNOTAVAIL ? "no interface of this machine has the address"
                                  : std::string(std::strerror(errno));
}

bool machine_has_ipv6() {
    return !not_an_own_address(socket_address(*routing::IpAddress::from_text("::1"), 0));
}

std::vector<SocketAddress> http_addresses(const HttpConfig& config) {
    std::vector<SocketAddress> all;
    for (const ListenPort& each :
         parse_http_listen(config.listen, machine_has_ipv6()).value_or(std::vector<ListenPort>())) {
        for (const routing::IpAddress& address : each.addresses) {
            all.push_back(socket_address(address, each.port));
        }
    }
    return all;
}

bool is_in_use(const SocketAddress& local, SocketKind kind, const std::filesystem::path& net) {
    const routing::IpAddress ip = ip_of(local);
    const std::string own = address_in_proc(ip);
    const std::string any(own.size(), '0');
    const std::string name = kind == SocketKind::udp ? "udp" : "tcp";
    std::ifstream sockets(net / (ip.family == routing::Family::ipv4 ? name : name + '6'));
    // "   0: 0100007F:1F90 00000000:0000 0A ...": number, own address, peer, state.
    for (std::string line; std::getline(sockets, line);) {
        std::istringstream words(line);
        std::string number;
        std::string address;
        std::string peer;
        std::string state;
        words >> number >> address >> peer >> state;
        const std::size_t colon = address.find(':');
        unsigned port = 0;
        if (colon == std::string::npos ||
            std::from_chars(address.data() + colon + 1, address.data() + address.size(), port, 16)
                    .ec != std::errc{}) {
            continue;
        }
        const std::string host = address.substr(0, colon);
        if (port == local.port && (host == own || host == any || own == any) &&
            (kind == SocketKind::udp || state == kListens)) {
            return true;
        }
    }
    return false;
}

}  // namespace posthaste::controlplane
