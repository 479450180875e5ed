// SPDX-License-Identifier: BSD-3-Clause
// OwnLink: this router's side of a port's link: its addresses, and the frames that announce them.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "controlplane/neighbours/neighbour_frames.h"
#include "controlplane/neighbours/neighbour_port.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

// An address that the port shares with other routers, while this router serves it.
struct ServedAddress {
    routing::IpAddress ip;
    routing::Mac mac;  // of the virtual router
};

struct OwnLink {
    NeighbourPort settings;
    std::array<std::optional<ServedAddress>, 2> served;  // IPv4, IPv6

    [[nodiscard]] bool is_own(const routing::IpAddress& ip) const;
    // Other programs of the machine have the addresses of a socket port, too.
    [[nodiscard]] bool can_send_to(const routing::IpAddress& ip) const;
    [[nodiscard]] bool is_served(const routing::IpAddress& ip) const;
    [[nodiscard]] bool is_own_mac(const routing::Mac& mac) const;
    // Our end of the link, as hosts know it that use this address of ours.
    [[nodiscard]] LinkSide side_of(const routing::IpAddress& own) const;
    // One for each address but the service addresses; served ones first.
    [[nodiscard]] std::vector<FrameBytes> announcements() const;
};

}  // namespace posthaste::controlplane
