// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/outside_sockets.h"

#include <netinet/ip_icmp.h>

#include <algorithm>
#include <cstring>

namespace posthaste::sim {

std::size_t OutsideSockets::open(Host& host, Endpoint& own) {
    const std::size_t socket = sockets_.size();
    const auto is_taken = [&host](std::uint16_t port) { return host.udp.outside.contains(port); };
    own.port = own.port != 0 ? own.port : Host::free_port(is_taken);
    host.udp.outside[own.port] = [=, this](const Packet& packet) { note_arrival(socket, packet); };
    sockets_.emplace_back(&host, own);
    return socket;
}

void OutsideSockets::close(std::size_t socket) {
    auto& [host, own] = sockets_.at(socket);
    host->udp.outside.erase(std::exchange(own.port, 0));
}

void OutsideSockets::note_arrival(std::size_t socket, const Packet& packet) {
    const Head head{now(),
                    packet.flow.from.ip,
                    packet.flow.from.port,
                    static_cast<std::uint16_t>(socket),
                    static_cast<std::uint32_t>(packet.data.size()),
                    0};
    arrived_.append(reinterpret_cast<const char*>(&head), sizeof head);
    arrived_.append(reinterpret_cast<const char*>(packet.data.data()), packet.data.size());
    if (waits_) {
        stop_clock();
    }
}

std::string OutsideSockets::exchange(std::string_view datagrams, Time end, Time lookahead) {
    for (Head head{}; !datagrams.empty(); datagrams.remove_prefix(sizeof head + head.bytes)) {
        std::memcpy(&head, datagrams.data(), sizeof head);
        const ByteView data(reinterpret_cast<const std::uint8_t*>(datagrams.data()) + sizeof head,
                            head.bytes);
        const auto& [host, own] = sockets_.at(head.socket);
        const Endpoint peer{head.peer_ip, head.peer_port};
        run_clock(std::max(head.at, now()));
        if (head.is_refused != 0) {
            host->refuse({.flow = {peer, own}, .data = data}, ICMP_PORT_UNREACH);
        } else {
            host->send({.flow = {own, peer}, .data = data});
        }
    }
    if (arrived_.empty()) {
        waits_ = true;
        run_clock(std::max(end, now()));
        waits_ = false;
    }
    if (Head first{}; !arrived_.empty()) {
        std::memcpy(&first, arrived_.data(), sizeof first);
        run_clock(std::max(std::min(end, first.at + lookahead), now()));
    }
    return std::exchange(arrived_, {});
}

}  // namespace posthaste::sim
