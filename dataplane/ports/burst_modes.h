// SPDX-License-Identifier: BSD-3-Clause
// The receive and transmit functions that a driver has selected, such as "Vector AVX2".
#pragma once

#include <span>
#include <string>

namespace posthaste::dataplane {

class Port;

// Names of the drivers' receive and transmit functions. Empty if no driver reports a name.
struct BurstModes {
    std::string rx;
    std::string tx;
};

// Collects the names of the devices' receive and transmit functions. Lists each distinct name once,
// separated by commas. Skips devices that are not running.
[[nodiscard]] BurstModes burst_modes_of(std::span<const Port* const> devices);

}  // namespace posthaste::dataplane
