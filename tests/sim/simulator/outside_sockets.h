// SPDX-License-Identifier: BSD-3-Clause
// OutsideSockets: UDP ports of simulated hosts, for agents that run outside the simulator.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/simulator/network/host.h"

namespace posthaste::sim {

class OutsideSockets {
  public:
    // Returns its number. Port 0 in `own` is replaced by a free one.
    [[nodiscard]] std::size_t open(Host& host, Endpoint& own);
    void close(std::size_t socket);

    // Sends datagrams, each at its time. Then time passes until `end`, but only for `lookahead`
    // after a datagram has come. Returns those that have come. Each is a Head, and its data.
    [[nodiscard]] std::string exchange(std::string_view datagrams, Time end, Time lookahead);

  private:
    struct Head {
        Time at;
        Ip peer_ip;
        std::uint16_t peer_port;
        std::uint16_t socket;
        std::uint32_t bytes;
        std::uint32_t is_refused;  // the peer has sent the data, and gets "port unreachable"
    };

    void note_arrival(std::size_t socket, const Packet& packet);

    std::vector<std::pair<Host*, Endpoint>> sockets_;
    std::string arrived_;
    bool waits_ = false;
};

}  // namespace posthaste::sim
