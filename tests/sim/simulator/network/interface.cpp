// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/interface.h"

#include <algorithm>

namespace posthaste::sim {

namespace {

constexpr Time kReachable = 30 * kSecond;  // on average
constexpr Time kFirstProbeAfter = 5 * kSecond;
constexpr unsigned kArpProbes = 3;
constexpr std::size_t kUnresolvedMax = 101;

}  // namespace

Interface::Interface(Switch& network_switch,
                     const std::string& network,
                     const std::string& port,
                     Receiver receiver)
    : switch_(network_switch),
      port_(switch_.add_port(port, network, [this](Bytes frame) { receive(std::move(frame)); })),
      receiver_(std::move(receiver)) {
    std::ranges::generate(mac, [] { return static_cast<std::uint8_t>(dice().word()); });
    mac[0] = 2;
}

Interface::Neighbour& Interface::neighbour_of(Ip ip) {
    return neighbours_.try_emplace(ip, [this, ip] { probe(ip); }).first->second;
}

void Interface::send_to(const Mac& destination, Bytes frame) {
    std::ranges::copy(mac, std::ranges::copy(destination, frame.begin()).out);
    if (destination == mac) {
        port_.carry(std::move(frame), 0);
    } else {
        send_frame(std::move(frame));
    }
}

void Interface::send(Ip next_hop, const Packet& packet) {
    if (next_hop == address) {
        send_to(mac, packet.to_frame());
        return;
    }
    Neighbour& neighbour = neighbour_of(next_hop);
    if (neighbour.mac) {
        send_to(*neighbour.mac, packet.to_frame());
        neighbour.timer.set_at_latest(now() < neighbour.stale_at ? kNever
                                                                 : now() + kFirstProbeAfter);
        return;
    }
    neighbour.waiting.push_back(packet.to_frame());
    if (neighbour.waiting.size() > kUnresolvedMax) {
        neighbour.waiting.pop_front();
    }
    if (neighbour.probes == 0) {
        probe(next_hop);
    }
}

void Interface::probe(Ip ip) {
    Neighbour& neighbour = neighbour_of(ip);
    if (++neighbour.probes > kArpProbes) {
        neighbour.mac.reset();
        neighbour.probes = 0;
        neighbour.waiting.clear();
        return;
    }
    send_to(neighbour.mac.value_or(kBroadcast), Arp{true, mac, address, {}, ip}.to_frame());
    neighbour.timer.set(now() + kSecond);
}

void Interface::take(const Arp& arp) {
    const bool is_for_us = arp.target == address;
    if (arp.is_request && is_for_us) {
        send_to(arp.sender_mac, Arp{false, mac, address, arp.sender_mac, arp.sender}.to_frame());
    } else if (!neighbours_.contains(arp.sender)) {
        return;
    }
    Neighbour& neighbour = neighbour_of(arp.sender);
    const bool confirms = !arp.is_request && is_for_us;
    if (confirms || neighbour.mac != arp.sender_mac) {
        neighbour.mac = arp.sender_mac;
        neighbour.stale_at =
            confirms ? now() + dice().between(kReachable / 2, 3 * kReachable / 2) : 0;
        neighbour.probes = 0;
        neighbour.timer.set(kNever);
    }
    for (; !neighbour.waiting.empty(); neighbour.waiting.pop_front()) {
        send_to(arp.sender_mac, std::move(neighbour.waiting.front()));
    }
}

void Interface::receive(Bytes frame) {
    if (driver) {
        driver(std::move(frame));
        return;
    }
    if (const Mac to = destination_of(frame); address == 0 || (to != mac && to != kBroadcast)) {
        return;
    }
    if (const std::optional<Arp> arp = Arp::of(frame)) {
        take(*arp);
    } else if (const std::optional<Packet> packet = Packet::of(frame)) {
        receiver_(*this, *packet);
    }
}

}  // namespace posthaste::sim
