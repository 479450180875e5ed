// SPDX-License-Identifier: BSD-3-Clause
// DeviceLimits: the most that a port requests from its driver. Drivers advertise more than they
// accept, so the limits are lowered until the device starts.
#pragma once

#include <cstdint>

namespace posthaste::dataplane {

struct DeviceLimits {
    std::uint16_t rx_queues = UINT16_MAX;  // ignored if the configuration sets the queue count
    std::uint16_t tx_queues = UINT16_MAX;
    bool fixed_speed = true;  // false: link_speed is advertised in autonegotiation, not forced

    bool operator==(const DeviceLimits&) const = default;
};

}  // namespace posthaste::dataplane
