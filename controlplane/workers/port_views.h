// SPDX-License-Identifier: BSD-3-Clause
// The parts of a ForwardingState that follow from the configuration and the devices.
#pragma once

#include <cstdint>
#include <span>

#include "controlplane/config/config.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/ports/port.h"

namespace posthaste::controlplane {

// The properties of a port that the configuration does not tell, as plain values.
struct PortStatus {
    std::uint16_t ethdev = 0;
    routing::Mac mac;
    std::uint16_t mtu = 0;
    bool partial_checksums = false;
    bool up = true;  // workers may poll the port and send on it
};

// What the device tells now. The other members have their defaults.
[[nodiscard]] PortStatus status_of(const dataplane::Port& port);

// Half of a port's error rate. The workers share one half and the control thread has the other, so
// that a flood of messages cannot suppress the errors of registrations.
[[nodiscard]] std::uint32_t error_share(const PortConfig& port);

// Settings and ports. `ports` is indexed like those of `config`. The caller adds next hops and
// policies, and calls prepare().
[[nodiscard]] dataplane::ForwardingState configured_state(const Config& config,
                                                          std::span<const PortStatus> ports);

// The same into a state without ports. Its other members stay.
void write_configured(dataplane::ForwardingState& forwarding,
                      const Config& config,
                      std::span<const PortStatus> ports);

}  // namespace posthaste::controlplane
