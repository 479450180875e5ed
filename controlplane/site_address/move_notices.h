// SPDX-License-Identifier: BSD-3-Clause
// MoveNotices: tells the agents at a service address to check their registration, when this router
// stops, withdraws its route, or their port goes down. Control thread only.
//
// The switch then leads their frames to another router or port. An idle agent would notice that
// only at its next heartbeat, up to a second later. The notice is the error unauthorised, which
// clients answer with a heartbeat. Agents without a key get none, since their client may hand each
// error to its program.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "controlplane/core/frame_io.h"
#include "controlplane/site_address/link_neighbours.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class MoveNotices {
  public:
    struct Parts {
        const Config& config;
        const Publisher& publisher;
        FrameIo& io;
        const routing::Rib& rib;
        LinkNeighbours& neighbours;
    };

    explicit MoveNotices(const Parts& parts) : parts_(parts) {}

    // Begins with the agents of a port.
    void begin(std::size_t port);
    // Sends some notices, at most once a millisecond.
    void advance(std::uint64_t now_ms);

    [[nodiscard]] bool is_running() const noexcept { return ports_ != 0; }

  private:
    // False: the worker's ring is full.
    [[nodiscard]] bool notify(const routing::Registration& agent, std::uint64_t now_ms);
    // The agent's endpoint through the gateway of another port that has the address `used`.
    [[nodiscard]] std::optional<routing::Endpoint> other_way(routing::Endpoint agent,
                                                             const routing::IpAddress& used,
                                                             std::uint64_t now_ms);

    Parts parts_;
    std::uint64_t ports_ = 0;  // a bit each
    std::size_t bucket_ = 0;   // the next one of the Rib's agents
    std::uint64_t advanced_ms_ = 0;
};

}  // namespace posthaste::controlplane
