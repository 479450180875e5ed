// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/host.h"

#include <netinet/ip_icmp.h>

#include <algorithm>

namespace posthaste::sim {

namespace {

constexpr std::size_t kQuotedMax = 576 - 2 * kUdpOverhead;  // RFC 1812, 4.3.2.3

// An error counts as an answer in the flow that it is about.
Flow tracked_flow_of(const Packet& packet) {
    return packet.protocol == IPPROTO_ICMP ? packet.refused.reversed() : packet.flow;
}

}  // namespace

void Host::plug(Switch& network_switch,
                const std::string& name,
                const std::string& network,
                const std::string& port) {
    interfaces_.try_emplace(
        name, network_switch, network, port, std::bind_front(&Host::receive, this));
}

bool Host::has_address(Ip ip) const {
    return std::ranges::any_of(interfaces_,
                               [ip](const auto& each) { return each.second.address == ip; });
}

Interface* Host::route(Ip to) {
    for (auto& [name, each] : interfaces_) {
        if (each.is_on_link(to)) {
            return &each;
        }
    }
    return gateway != 0 && to != gateway ? route(gateway) : nullptr;
}

std::uint16_t Host::free_port(const std::function<bool(std::uint16_t)>& is_taken) {
    for (;;) {
        if (const auto port = static_cast<std::uint16_t>(dice().between(32'768, 60'999));
            !is_taken(port)) {
            return port;
        }
    }
}

void Host::send(const Packet& packet) {
    const Ip to = packet.flow.to.ip;
    if (Interface* const by = route(to); by != nullptr && has_power_) {
        by->send(by->is_on_link(to) ? to : gateway, packet);
    }
}

void Host::refuse(const Packet& datagram, std::uint8_t code, std::size_t mtu) {
    if (const Interface* const by = route(datagram.flow.from.ip)) {
        send({.protocol = IPPROTO_ICMP,
              .flow = {{by->address}, datagram.flow.from},
              .data = datagram.data.first(std::min(datagram.data.size(), kQuotedMax)),
              .code = code,
              .mtu = static_cast<std::uint16_t>(mtu),
              .refused = datagram.flow,
              .refused_bytes = datagram.data.size()});
    }
}

void Host::receive(Interface& by, const Packet& packet) {
    if (const auto known = inside_.find(tracked_flow_of(packet)); known != inside_.end()) {
        Packet translated = packet;
        translated.flow.to = translated.refused.from = known->second;
        forward(by, packet, translated);
    } else if (!has_address(packet.flow.to.ip)) {
        forward(by, packet, packet);
    } else if (packet.protocol == IPPROTO_TCP) {
        tcp.receive(packet);
    } else {
        udp.receive(packet);
    }
}

void Host::forward(const Interface& by, const Packet& original, Packet packet) {
    const Interface* const out = forwards ? route(packet.flow.to.ip) : nullptr;
    if (out == nullptr) {
        return;
    }
    if (packet.data.size() + kUdpOverhead > out->route_mtu) {
        refuse(original, ICMP_FRAG_NEEDED, out->route_mtu);
        return;
    }
    if (by.is_behind_nat) {
        const Flow flow = tracked_flow_of(packet);
        Endpoint& source = outside_[flow];
        if (source.ip == 0) {
            source = {out->address, free_port([&](std::uint16_t port) {
                          return inside_.contains({flow.to, {out->address, port}});
                      })};
            inside_[{flow.to, source}] = flow.from;
        }
        packet.flow.from = packet.refused.to = source;
    }
    --packet.hop_limit;
    send(packet);
}

void Host::set_power(bool is_on) {
    has_power_ = is_on;
    for (auto& [name, each] : interfaces_) {
        each.forget_neighbours();
    }
    if (is_on) {
        tcp.forget_connections();
    } else {
        disk.cut_power();
    }
}

void Host::forget_translations() {
    outside_.clear();
    inside_.clear();
}

}  // namespace posthaste::sim
