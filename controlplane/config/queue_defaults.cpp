// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/queue_defaults.h"

#include <net/if.h>

#include <algorithm>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/port_cards.h"
#include "dataplane/ports/input_queues.h"

namespace posthaste::controlplane {

namespace {

std::optional<std::string> xdp_interface_of(const PortConfig& port) {
    const dataplane::DeviceString device(port.device);
    return dataplane::is_af_xdp(device) ? device.value("iface") : std::nullopt;
}

}  // namespace

// tools/docs/performance.md has the measurement.
std::uint16_t DataplaneConfig::nic_rx_descriptors() noexcept {
    return 1'024;
}

void apply_queue_defaults(Config& config, const Findings& findings) {
    if (config.dataplane.mbufs != 0 || config.eal.memory_mb != 0) {
        return;
    }
    const auto has_nic = [](const PortConfig& port) { return !cards_of(port).empty(); };
    if (std::ranges::any_of(config.ports, has_nic) &&
        !findings.has_key(findings.line_of(SectionKind::dataplane), "rx_descriptors")) {
        config.dataplane.rx_descriptors = DataplaneConfig::nic_rx_descriptors();
    }
    for (PortConfig& port : config.ports) {
        const auto interface = xdp_interface_of(port);
        // Several ports on one interface divide its queues by start_queue.
        if (interface && !findings.has_key(port.line.number, "queues") &&
            std::ranges::count(config.ports, interface, xdp_interface_of) == 1) {
            port.queues = static_cast<std::uint16_t>(dataplane::default_xdp_queues(
                dataplane::DeviceString(port.device), dataplane::queues_of_interface(*interface)));
        }
    }
}

void keep_queues_of_absent_interfaces(const Config& running, Config& next) {
    for (PortConfig& port : next.ports) {
        const auto interface = xdp_interface_of(port);
        const auto old = std::ranges::find(running.ports, port.name, &PortConfig::name);
        if (interface && port.queues == 1 && old != running.ports.end() &&
            if_nametoindex(interface->c_str()) == 0) {
            port.queues = old->queues;
        }
    }
}

}  // namespace posthaste::controlplane
