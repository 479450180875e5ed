// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/loopback_mtu.h"

#include <algorithm>
#include <utility>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/memory_plan.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint16_t kJumboMtu = 9'000;

// Plans without the limit, which would shrink the control pool to fit.
bool fits_memory_mb(Config config) {
    const std::uint32_t limit = std::exchange(config.eal.memory_mb, 0);
    return limit == 0 || plan_memory(config).total_mb() <= limit;
}

}  // namespace

void apply_loopback_mtu(Config& config, const Findings& findings, const JumboCheck& accepts) {
    const auto is_eligible = [&findings](const PortConfig& port) {
        return port.is_socket() && !findings.has_key(port.line.number, "mtu") &&
               std::ranges::all_of(
                   port.addresses, &routing::IpAddress::is_loopback, &routing::Prefix::address);
    };
    // Hugepages are reserved in advance, and cache_kb = auto claims all spare memory.
    if (!accepts || config.eal.hugepages || !config.lookup.cache_kb ||
        !std::ranges::all_of(config.ports, is_eligible)) {
        return;
    }
    Config jumbo = config;
    for (PortConfig& port : jumbo.ports) {
        port.mtu = kJumboMtu;
    }
    if (fits_memory_mb(jumbo) && accepts(jumbo)) {
        config = std::move(jumbo);
    }
}

bool has_same_mtus(const Config& running, const Config& next) {
    const auto [old_port, new_port] =
        std::ranges::mismatch(running.ports, next.ports, {}, &PortConfig::mtu, &PortConfig::mtu);
    return old_port == running.ports.end() || new_port == next.ports.end();
}

}  // namespace posthaste::controlplane
