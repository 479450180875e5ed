// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/burst_modes.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <ranges>
#include <string_view>
#include <vector>

#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

BurstModes burst_modes_of(std::span<const Port* const> devices) {
    const auto names = [devices](auto read) {
        std::vector<std::string> seen;
        for (const Port* const device : devices) {
            rte_eth_burst_mode mode{};
            if (device != nullptr && device->started() && device->state() == DeviceState::works &&
                read(device->ethdev(), 0, &mode) == 0 && !std::ranges::contains(seen, mode.info)) {
                seen.emplace_back(mode.info);
            }
        }
        return seen | std::views::join_with(std::string_view(", ")) |
               std::ranges::to<std::string>();
    };
    return {.rx = names(rte_eth_rx_burst_mode_get), .tx = names(rte_eth_tx_burst_mode_get)};
}

}  // namespace posthaste::dataplane
