// SPDX-License-Identifier: BSD-3-Clause
// Router: opens the devices of the configured ports, and closes them.
#include <utility>

#include "controlplane/ports/port_options.h"
#include "controlplane/process/log.h"
#include "controlplane/router.h"

namespace posthaste::controlplane {

tl::expected<void, std::string> Router::open_ports() {
    for (const PortConfig& port : config.ports) {
        auto device = dataplane::Port::open(port_options(config, port, frame_pool.get()));
        if (!device.has_value()) {
            return tl::unexpected(device.error());
        }
        PortSlot slot;
        slot.device = std::move(*device);
        slot.up = slot.device->link_up();
        slot.mtu = slot.device->mtu();
        if (!slot.up) {
            log_warning("port " + port.name + " (" + port.device +
                        "): no link yet; the port is used as soon as it has one");
        }
        const unsigned filled = slot.device->filled_queues();
        if (filled != 0 && filled < port.queues) {
            log_warning(
                "port " + port.name + " (" + port.device + "): the card spreads over " +
                std::to_string(filled) +
                " queues, and the others stay empty; set queues = " + std::to_string(filled));
        }
        const dataplane::PeerLoss loss = slot.device->peer_loss();
        const bool restarts = port.reconnect && (loss == dataplane::PeerLoss::restart ||
                                                 loss == dataplane::PeerLoss::reopen);
        slot.reconnect = dataplane::Reconnect(restarts, slot.up, slot.device->started());
        ports.push_back(std::move(slot));
    }
    return {};
}

void Router::close_ports() {
    device_resets.reset();  // waits for a running reset, whose device holds mbufs of the pool
    for (PortSlot& slot : ports) {
        slot.device.reset();
    }
}

}  // namespace posthaste::controlplane
