// SPDX-License-Identifier: BSD-3-Clause
// Tcp: the TCP sockets of a host.
#pragma once

#include <map>
#include <memory>

#include "tests/sim/simulator/network/tcp_connection.h"

namespace posthaste::sim {

class Host;

class Tcp {
  public:
    explicit Tcp(Host& host) : host_(host) {}

    [[nodiscard]] std::unique_ptr<Socket> open();
    void receive(const Packet& segment);

    void forget_connections() { connections_.clear(); }

  private:
    class TcpSocket;

    std::shared_ptr<TcpConnection> add_connection(const Flow& leaving);

    Host& host_;
    std::map<Endpoint, TcpSocket*> bound_;
    std::map<Flow, std::shared_ptr<TcpConnection>> connections_;  // by the flow that leaves
};

}  // namespace posthaste::sim
