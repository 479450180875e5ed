// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/queue_defaults.h"

#include <net/if.h>

#include <algorithm>

#include "controlplane/config/auto_workers.h"
#include "controlplane/config/config_findings.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/config/socket_defaults.h"
#include "dataplane/ports/driver_check.h"
#include "dataplane/ports/drivers.h"
#include "dataplane/ports/input_queues.h"

namespace posthaste::controlplane {

namespace {

std::optional<std::string> xdp_interface_of(const PortConfig& port) {
    const dataplane::DeviceString device(port.device);
    return dataplane::is_af_xdp(device) ? device.value("iface") : std::nullopt;
}

// The receive queues that suit one of the port's devices. A NIC's limit is known only when it is
// opened.
unsigned queues_for_device(const Config& config,
                           const PortConfig& port,
                           const dataplane::DeviceString& device) {
    const std::optional<unsigned> stated = dataplane::stated_queues(device);
    if (port.auto_queues && stated) {
        return *stated;
    }
    if (const auto interface = device.value("iface"); interface && dataplane::is_af_xdp(device)) {
        // Several ports on one interface divide its queues by start_queue.
        return std::ranges::count(config.ports, interface, xdp_interface_of) > 1
                   ? 1
                   : dataplane::default_xdp_queues(device,
                                                   dataplane::queues_of_interface(*interface));
    }
    const dataplane::DriverTraits& traits = dataplane::traits_of(device.name());
    // The other end chooses its own number, and every peer has one queue.
    if (traits.peer_loss != dataplane::PeerLoss::no_peer) {
        return 1;
    }
    unsigned queues = port.workers.empty() ? config.dataplane.workers
                                           : static_cast<unsigned>(port.workers.size());
    while (queues > 1 && !dataplane::check_queue_count(device, queues)) {
        --queues;
    }
    return queues;
}

std::uint16_t derived_queues(const Config& config, const PortConfig& port) {
    const std::vector<std::string> devices = devices_of(port);
    unsigned queues = devices.empty() ? 1 : dataplane::kPortQueuesMax;
    for (const std::string& device : devices) {
        queues = std::min(queues, queues_for_device(config, port, dataplane::DeviceString(device)));
    }
    return static_cast<std::uint16_t>(std::max(queues, 1U));
}

}  // namespace

// `tools/bench forward --rx-rings` compares ring sizes.
std::uint16_t DataplaneConfig::nic_rx_descriptors() noexcept {
    return 1'024;
}

void apply_auto_workers(Config& config, const Findings& findings) {
    const bool is_auto = config.dataplane.workers == kAutoWorkers;
    if (!is_auto && findings.has_key(findings.line_of(SectionKind::dataplane), "workers")) {
        return;
    }
    const bool shares = findings.has_key(findings.line_of(SectionKind::eal), "share_cores")
                            ? config.eal.share_cores
                            : !is_auto && has_only_sockets(config);
    const bool by_default = defaults_to_auto(config.eal.cores, shares);
    if (is_auto || by_default) {
        config.dataplane.workers = workers_for_cores(config.eal.cores);
    }
    for (PortConfig& port : config.ports) {
        if (by_default && has_devices(port) && !findings.has_key(port.line.number, "queues")) {
            port.auto_queues = true;
        }
    }
}

void apply_queue_defaults(Config& config, const Findings& findings) {
    const bool may_grow = config.dataplane.mbufs == 0 && config.eal.memory_mb == 0;
    const auto has_nic = [](const PortConfig& port) { return !cards_of(port).empty(); };
    if (may_grow && std::ranges::any_of(config.ports, has_nic) &&
        !findings.has_key(findings.line_of(SectionKind::dataplane), "rx_descriptors")) {
        config.dataplane.rx_descriptors = DataplaneConfig::nic_rx_descriptors();
    }
    for (PortConfig& port : config.ports) {
        if (port.auto_queues ||
            (may_grow && xdp_interface_of(port) && !findings.has_key(port.line.number, "queues"))) {
            port.queues = derived_queues(config, port);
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
