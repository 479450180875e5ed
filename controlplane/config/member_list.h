// SPDX-License-Identifier: BSD-3-Clause
// Splits the value of a bond's key `members`. Needs no library, so that doctor can use it.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace posthaste::controlplane {

// Commas separate devices, and also the arguments of a device. An item with '=' is an argument:
// "net_af_packet0,iface=eth1, 0000:03:00.0" has two devices.
[[nodiscard]] inline std::vector<std::string> member_devices(std::string_view text) {
    std::vector<std::string> devices;
    for (std::size_t start = 0; start <= text.size();) {
        const std::size_t end = std::min(text.find(',', start), text.size());
        std::string_view item = text.substr(start, end - start);
        item.remove_prefix(std::min(item.find_first_not_of(" \t"), item.size()));
        item = item.substr(0, item.find_last_not_of(" \t") + 1);
        if (item.find('=') != std::string_view::npos && !devices.empty()) {
            devices.back().append(",").append(item);
        } else {
            devices.emplace_back(item);
        }
        start = end + 1;
    }
    return devices;
}

}  // namespace posthaste::controlplane
