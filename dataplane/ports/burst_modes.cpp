// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/burst_modes.h"

#include <rte_ethdev.h>

#include <set>

#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

BurstModes burst_modes_of(std::span<const Port* const> devices) {
    const auto names = [devices](auto read) {
        std::set<std::string> seen;
        std::string text;
        for (const Port* const device : devices) {
            rte_eth_burst_mode mode{};
            if (device != nullptr && device->started() && device->state() == DeviceState::works &&
                read(device->ethdev(), 0, &mode) == 0 && seen.insert(mode.info).second) {
                text.append(text.empty() ? "" : ", ").append(mode.info);
            }
        }
        return text;
    };
    return {.rx = names(rte_eth_rx_burst_mode_get), .tx = names(rte_eth_tx_burst_mode_get)};
}

}  // namespace posthaste::dataplane
