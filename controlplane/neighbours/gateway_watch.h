// SPDX-License-Identifier: BSD-3-Clause
// GatewayWatch: finds configured gateways that do not answer ARP or neighbour discovery. That also
// reveals a port that receives nothing, which is otherwise the same as a quiet network.
//
// A state machine without sockets or clocks. It counts unanswered requests instead of time, so a
// stall of the router raises no alert.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "controlplane/neighbours/neighbour_timers.h"

namespace posthaste::controlplane {

class GatewayWatch {
  public:
    // A gateway that answers is asked this often, and otherwise every second.
    static constexpr unsigned kIntervalSeconds = 5;
    // Unanswered requests in a row, after which a gateway is silent. That leaves a switch port time
    // to start forwarding.
    static constexpr unsigned kUnansweredMax = 20;

    // Call it once per second with the gateways of all ports that are up. Returns those to ask now.
    // It forgets any other gateway.
    [[nodiscard]] std::vector<NeighbourKey> tick(std::span<const NeighbourKey> gateways);
    // `host` need not be a gateway.
    void note_answer(const NeighbourKey& host);
    [[nodiscard]] bool is_silent(const NeighbourKey& gateway) const;

  private:
    struct Gateway {
        unsigned pause_s = 0;  // until the next request
        unsigned unanswered = 0;
    };

    std::map<NeighbourKey, Gateway> gateways_;
};

}  // namespace posthaste::controlplane
