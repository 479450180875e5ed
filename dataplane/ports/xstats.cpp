// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/xstats.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <cstring>
#include <string_view>
#include <vector>

namespace posthaste::dataplane {

std::optional<Xstats> read_xstats(std::uint16_t ethdev) {
    const int count = rte_eth_xstats_get_names(ethdev, nullptr, 0);
    if (count <= 0) {
        return std::nullopt;
    }
    const auto capacity = static_cast<unsigned>(count);
    std::vector<rte_eth_xstat_name> names(capacity);
    std::vector<rte_eth_xstat> values(capacity);
    const int named = rte_eth_xstats_get_names(ethdev, names.data(), capacity);
    const int filled = rte_eth_xstats_get(ethdev, values.data(), capacity);
    if (named < 0 || filled < 0 || named > count || filled > count) {
        return std::nullopt;
    }
    values.resize(static_cast<std::size_t>(std::min(named, filled)));
    Xstats xstats;
    for (std::size_t i = 0; i < values.size(); ++i) {
        const std::string_view name(names[i].name, strnlen(names[i].name, sizeof names[i].name));
        // Skip gauges such as ENA's conntrack_allowance_available, which cannot be accumulated.
        if (!name.empty() && !name.ends_with("_available")) {
            xstats.emplace(name, values[i].value);
        }
    }
    return xstats;
}

std::uint64_t receive_queue_errors(const Xstats& xstats) {
    std::uint64_t errors = 0;
    for (const auto& [name, value] : xstats) {
        errors += name.starts_with("rx_q") && name.ends_with("_errors") ? value : 0;
    }
    return errors;
}

}  // namespace posthaste::dataplane
