// SPDX-License-Identifier: BSD-3-Clause
// ControlLoop: loss and return of links, and resets of devices.
#include <memory>
#include <string>

#include "controlplane/control_loop.h"
#include "controlplane/ports/port_options.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

using dataplane::DeviceState;

namespace {

const char* reason_to_pause(DeviceState state) {
    switch (state) {
        case DeviceState::works:
            return "link down";
        case DeviceState::needs_reset:
            return "the driver asks for a reset of the device; no frames pass until it is done";
        case DeviceState::replaced:
            return "its interface was deleted and made again; it is opened again";
        case DeviceState::gone:
            break;
    }
    return "the driver reports that the device is gone";
}

}  // namespace

void ControlLoop::drive_ports(std::uint64_t now_ms) {
    if (router_.device_resets != nullptr) {
        router_.device_resets->collect();
    }
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        drive_port(static_cast<std::uint16_t>(i), now_ms);
    }
}

void ControlLoop::drive_port(std::uint16_t index, std::uint64_t now_ms) {
    PortSlot& slot = router_.ports[index];
    slot.device->run_timers();
    if (slot.reconnect.pausing()) {
        // The grace period begins once the ForwardingState without the port has been published.
        if (!router_.forwarding_stale && !slot.pause_token.has_value()) {
            slot.pause_token = router_.qsbr.start();
        }
        if (slot.pause_token.has_value() && router_.qsbr.elapsed(*slot.pause_token)) {
            slot.pause_token.reset();
            slot.reconnect.paused(now_ms);
        }
        return;
    }
    if (slot.up) {
        follow_mtu(index);
    }
    const DeviceState state = slot.device->state();
    const bool broken = state != DeviceState::works;
    // The driver may need a system call to tell the link.
    const bool link_up = slot.reconnect.due(now_ms) && slot.device->link_up();
    switch (slot.reconnect.poll(now_ms, link_up, broken)) {
        case dataplane::ReconnectStep::nothing:
            return;
        case dataplane::ReconnectStep::pause:
            log_warning("port " + router_.config.ports[index].name + ": " + reason_to_pause(state));
            set_up(index, false, now_ms);
            publish_forwarding_state();
            return;
        case dataplane::ReconnectStep::restart: {
            if (broken) {
                reset_device(index);
                return;
            }
            slot.device->stop();
            const auto started = slot.device->start();
            if (!started.has_value()) {
                log_at(LogLevel::debug, router_.config.ports[index].name, started.error());
            }
            slot.reconnect.restarted(now_ms, started.has_value());
            return;
        }
        case dataplane::ReconnectStep::resume:
            log_notice("port " + router_.config.ports[index].name + ": link up");
            set_up(index, true, now_ms);
            // Before the port's first frames: workers discard frames for a port that is down.
            publish_forwarding_state();
            return;
    }
}

// Resets the device on another thread, because drivers wait for the device or its host.
void ControlLoop::reset_device(std::uint16_t index) {
    if (router_.device_resets == nullptr) {
        router_.device_resets = std::make_unique<Builder>(router_.ports.size());
    }
    const std::shared_ptr<dataplane::Port> next = router_.ports[index].device->hand_over();
    // This cannot fail: there is room for one job per port, and a port has one reset at a time.
    static_cast<void>(router_.device_resets->submit([this, index, next]() -> Builder::Completion {
        const DeviceState state = next->state();
        const auto done = next->reset();
        return [this, index, next, state, done] {
            PortSlot& slot = router_.ports[index];
            slot.device = next;
            next->set_groups(multicast_groups(router_.config.ports[index]));
            slot.reconnect.restarted(router_.now_ms(), done.has_value());
            if (done.has_value()) {
                log_notice("port " + next->name() +
                           (state == DeviceState::replaced ? ": its new interface is open"
                                                           : ": the device was reset"));
            } else if (state == DeviceState::gone) {
                log_error(done.error() +
                          "; the port is out of service until the router is started again");
            } else {
                log_at(LogLevel::warning, next->name(), done.error() + "; it is tried again");
            }
        };
    }));
}

// The MTU of a kernel interface may change at any time. Frames that are larger are lost in the
// kernel, unless workers refuse them.
void ControlLoop::follow_mtu(std::uint16_t index) {
    PortSlot& slot = router_.ports[index];
    slot.device->note_refused();
    const std::uint16_t mtu = slot.device->mtu();
    if (mtu == slot.mtu) {
        return;
    }
    const std::uint16_t configured = router_.config.ports[index].mtu;
    const std::string change = "port " + router_.config.ports[index].name +
                               ": its interface, or the other end of it, has an MTU of " +
                               std::to_string(mtu);
    if (mtu < configured) {
        log_warning(change + ", less than the configured " + std::to_string(configured) +
                    "; larger messages are refused as too large");
    } else {
        log_notice(change + ", as configured");
    }
    slot.mtu = mtu;
    router_.neighbours->set_mtu(index, mtu);
    router_.forwarding_stale = true;
}

void ControlLoop::set_up(std::uint16_t index, bool up, std::uint64_t now_ms) {
    PortSlot& slot = router_.ports[index];
    slot.up = up;
    router_.forwarding_stale = true;
    router_.events.note({.kind = up ? NotedKind::port_up : NotedKind::port_down,
                         .at_ms = router_.wall_ms(),
                         .name = router_.config.ports[index].name});
    if (up) {
        // A device may have another MAC address after it was reopened.
        router_.neighbours->set_port(
            index,
            neighbour_port(router_.config.ports[index], slot.device->mac(), slot.device->mtu()),
            now_ms);
    }
    router_.neighbours->set_port_up(index, up, now_ms);
    router_.shared_addresses.set_port_up(index, up, now_ms);
}

}  // namespace posthaste::controlplane
