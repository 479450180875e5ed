// SPDX-License-Identifier: BSD-3-Clause
// Udp: the UDP sockets of a host, by udp(7) and ip(7). They have GSO, but no GRO, and sending never
// has to wait.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "tests/sim/simulator/network/packet.h"

namespace posthaste::sim {

class Host;

class Udp {
  public:
    explicit Udp(Host& host) : host_(host) {}

    [[nodiscard]] std::unique_ptr<Socket> open();
    // A datagram, or an error about one.
    void receive(const Packet& packet);

    // Receivers outside the simulator, by port.
    std::map<std::uint16_t, std::function<void(const Packet&)>> outside;

  private:
    class UdpSocket;

    [[nodiscard]] UdpSocket* socket_for(const Flow& arriving) const;

    Host& host_;
    std::multimap<std::uint16_t, UdpSocket*> by_port_;
};

}  // namespace posthaste::sim
