// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_slot.h"

#include <algorithm>

#include "dataplane/bonds/bond.h"

namespace posthaste::controlplane {

std::uint16_t PortSlot::ethdev() const noexcept {
    return bond != nullptr ? bond->ethdev() : device->ethdev();
}

bool PortSlot::has_link() const noexcept {
    return bond != nullptr ? bond->carries_frames() : device->link_up();
}

std::optional<std::uint32_t> PortSlot::link_mbps() const noexcept {
    if (applied.is_socket()) {
        return std::nullopt;
    }
    return bond != nullptr ? bond->link_mbps() : dataplane::link_mbps_of(*device);
}

std::uint16_t PortSlot::link_mtu() const noexcept {
    return std::min(applied.mtu, bond != nullptr ? bond->mtu() : device->mtu());
}

dataplane::PortStats PortSlot::device_stats() const noexcept {
    return bond != nullptr ? bond->stats() : device->stats();
}

}  // namespace posthaste::controlplane
