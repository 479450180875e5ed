// SPDX-License-Identifier: BSD-3-Clause
// LinkNeighbours: keeps the MAC addresses of a few hosts on each port resolved: the gateways, and
// the neighbours of BGP. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "controlplane/neighbours/neighbours.h"

namespace posthaste::controlplane {

class LinkNeighbours {
  public:
    static constexpr std::size_t kPerPort = 16;  // a further one replaces the one least in use

    LinkNeighbours(Neighbours& neighbours, std::size_t ports)
        : neighbours_(neighbours), ports_(ports) {}

    // nullopt: it is not known yet. The first call for a host starts to resolve it.
    std::optional<routing::Mac> resolve(std::uint16_t port,
                                        const routing::IpAddress& ip,
                                        std::uint64_t now_ms);

  private:
    struct Host {
        routing::IpAddress ip;
        std::uint16_t adjacency = 0;
        std::uint64_t used_ms = 0;
    };

    Neighbours& neighbours_;
    std::vector<std::vector<Host>> ports_;
};

}  // namespace posthaste::controlplane
