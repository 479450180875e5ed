// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/port_driver_report.h"

#include <string>
#include <vector>

#include "controlplane/process/log.h"
#include "dataplane/bonds/bond.h"
#include "dataplane/ports/burst_modes.h"

namespace posthaste::controlplane {

namespace {

std::vector<const dataplane::Port*> devices_in(const PortSlot& slot) {
    return slot.bond != nullptr ? slot.bond->devices()
                                : std::vector<const dataplane::Port*>{slot.device.get()};
}

}  // namespace

void report_burst_modes(const PortSlot& slot, Json& port) {
    const dataplane::BurstModes modes = dataplane::burst_modes_of(devices_in(slot));
    port["rx_burst_mode"] = modes.rx.empty() ? Json(nullptr) : Json(modes.rx);
    port["tx_burst_mode"] = modes.tx.empty() ? Json(nullptr) : Json(modes.tx);
}

void report_link_mismatches(const PortSlot& slot, Json& port) {
    const PortConfig& config = slot.applied;
    if (!config.parent.empty()) {
        return;
    }
    const auto devices = devices_in(slot);
    for (std::size_t i = 0; i < devices.size(); ++i) {
        const std::string text =
            devices[i] == nullptr ? "" : link_mismatch(*devices[i], config.link_speed, config.fec);
        if (!text.empty()) {
            port["link_mismatches"].push_back(
                slot.bond != nullptr ? "member " + (*slot.bond)[i].name + ": " + text : text);
        }
    }
}

void log_lowered_limits(const PortSlot& slot) {
    for (const dataplane::Port* const device : devices_in(slot)) {
        if (device != nullptr && !device->refusal().empty()) {
            const dataplane::DeviceLimits used = device->accepted();
            log_warning(device->refusal() + "; started with " + std::to_string(used.rx_queues) +
                        " receive and " + std::to_string(used.tx_queues) + " transmit queues" +
                        (used.fixed_speed ? "" : ", and with autonegotiation of link_speed"));
        }
    }
}

}  // namespace posthaste::controlplane
