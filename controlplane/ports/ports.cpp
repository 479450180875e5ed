// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/ports.h"

#include "controlplane/ports/port_options.h"
#include "controlplane/process/log.h"
#include "controlplane/workers/port_views.h"

namespace posthaste::controlplane {

namespace {

using dataplane::DeviceState;

const char* reason_to_pause(DeviceState state) {
    switch (state) {
        case DeviceState::works:
            return "link down";
        case DeviceState::recovering:
            return "the driver recovers the device from an error; no frames pass until it is done";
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

tl::expected<std::unique_ptr<Ports>, std::string> Ports::open(const Parts& parts) {
    std::unique_ptr<Ports> ports(new Ports(parts));
    if (auto opened = ports->open_ports(); !opened.has_value()) {
        return tl::unexpected(opened.error());
    }
    return ports;
}

tl::expected<void, std::string> Ports::open_ports() {
    for (const PortConfig& port : parts_.config.ports) {
        auto device =
            dataplane::Port::open(port_options(parts_.config, port, parts_.pools.frames_of(port)));
        if (!device.has_value()) {
            return tl::unexpected(device.error());
        }
        PortSlot slot;
        slot.device = std::move(*device);
        slot.applied = port;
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
        ports_.push_back(std::move(slot));
    }
    return {};
}

tl::expected<void, std::string> Ports::configure(const Config& config, std::uint64_t now_ms) {
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        if (ports_[i].applied != config.ports[i]) {
            ports_[i].applied = config.ports[i];
            ports_[i].device->set_groups(multicast_groups(config.ports[i]));
            tell(static_cast<std::uint16_t>(i), PortChange::settings, now_ms);
        }
    }
    return {};
}

bool Ports::poll(Phase phase, std::uint64_t now_ms) {
    switch (phase) {
        case Phase::timers:
            drive_ports(now_ms);
            break;
        case Phase::every_second:
            watch_checksums();
            break;
        default:
            break;
    }
    return false;
}

void Ports::contribute(dataplane::ForwardingState& state) const {
    std::vector<PortStatus> statuses;
    for (const PortSlot& slot : ports_) {
        statuses.emplace_back(status_of(*slot.device)).up = slot.up;
    }
    write_configured(state, parts_.config, statuses);
}

void Ports::add_names(ValueKind kind, std::vector<std::string>& names) const {
    if (kind == ValueKind::port) {
        for (const PortConfig& port : parts_.config.ports) {
            names.push_back(port.name);
        }
    }
}

void Ports::stop() {
    device_resets_.reset();  // waits for a running reset, whose device holds mbufs of the pool
    for (PortSlot& slot : ports_) {
        slot.device.reset();
    }
}

std::uint32_t Ports::bits_of_ports_up() const {
    std::uint32_t up = 0;
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        up |= ports_[i].up ? 1U << i : 0U;
    }
    return up;
}

std::vector<DeviceQueues> Ports::queues() const {
    std::vector<DeviceQueues> devices;
    for (const PortSlot& slot : ports_) {
        devices.push_back(device_queues(*slot.device, parts_.config.dataplane.workers));
    }
    return devices;
}

void Ports::drive_ports(std::uint64_t now_ms) {
    if (device_resets_ != nullptr) {
        device_resets_->collect();
    }
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        drive_port(static_cast<std::uint16_t>(i), now_ms);
    }
}

void Ports::drive_port(std::uint16_t index, std::uint64_t now_ms) {
    PortSlot& slot = ports_[index];
    slot.device->run_timers();
    if (slot.reconnect.pausing()) {
        // The grace period begins once the ForwardingState without the port has been published.
        if (!parts_.publisher.is_stale() && !slot.pause_token.has_value()) {
            slot.pause_token = parts_.qsbr.start();
        }
        if (slot.pause_token.has_value() && parts_.qsbr.elapsed(*slot.pause_token)) {
            slot.pause_token.reset();
            slot.reconnect.paused(now_ms);
        }
        return;
    }
    if (slot.up) {
        follow_mtu(index, now_ms);
    }
    const DeviceState state = slot.device->state();
    const bool broken = dataplane::is_broken(state);
    // The driver may need a system call to tell the link.
    const bool link_up = slot.reconnect.due(now_ms) && slot.device->link_up();
    switch (slot.reconnect.poll(now_ms, link_up, broken)) {
        case dataplane::ReconnectStep::nothing:
            return;
        case dataplane::ReconnectStep::pause:
            log_warning("port " + parts_.config.ports[index].name + ": " + reason_to_pause(state));
            set_up(index, false, now_ms);
            parts_.publisher.publish_state();
            return;
        case dataplane::ReconnectStep::restart: {
            if (broken) {
                reset_device(index);
                return;
            }
            slot.device->stop();
            const auto started = slot.device->start();
            if (!started.has_value()) {
                log_at(LogLevel::debug, parts_.config.ports[index].name, started.error());
            }
            slot.reconnect.restarted(now_ms, started.has_value());
            return;
        }
        case dataplane::ReconnectStep::resume:
            log_notice("port " + parts_.config.ports[index].name + ": link up");
            set_up(index, true, now_ms);
            // Before the port's first frames: workers discard frames for a port that is down.
            parts_.publisher.publish_state();
            return;
    }
}

// Resets the device on another thread, because drivers wait for the device or its host.
void Ports::reset_device(std::uint16_t index) {
    if (device_resets_ == nullptr) {
        device_resets_ = std::make_unique<Builder>(ports_.size());
    }
    const std::shared_ptr<dataplane::Port> next = ports_[index].device->hand_over();
    // This cannot fail: there is room for one job per port, and a port has one reset at a time.
    static_cast<void>(device_resets_->submit([this, index, next]() -> Builder::Completion {
        const DeviceState state = next->state();
        const auto done = next->reset();
        return [this, index, next, state, done] {
            PortSlot& slot = ports_[index];
            slot.device = next;
            next->set_groups(multicast_groups(parts_.config.ports[index]));
            slot.reconnect.restarted(parts_.clock.now_ms(), done.has_value());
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
void Ports::follow_mtu(std::uint16_t index, std::uint64_t now_ms) {
    PortSlot& slot = ports_[index];
    slot.device->note_refused();
    const std::uint16_t mtu = slot.device->mtu();
    if (mtu == slot.mtu) {
        return;
    }
    const std::uint16_t configured = parts_.config.ports[index].mtu;
    const std::string change = "port " + parts_.config.ports[index].name +
                               ": its interface, or the other end of it, has an MTU of " +
                               std::to_string(mtu);
    if (mtu < configured) {
        log_warning(change + ", less than the configured " + std::to_string(configured) +
                    "; larger messages are refused as too large");
    } else {
        log_notice(change + ", as configured");
    }
    slot.mtu = mtu;
    tell(index, PortChange::mtu, now_ms);
    parts_.publisher.invalidate();
}

void Ports::set_up(std::uint16_t index, bool up, std::uint64_t now_ms) {
    PortSlot& slot = ports_[index];
    slot.up = up;
    parts_.publisher.invalidate();
    parts_.events.note({.kind = up ? NotedKind::port_up : NotedKind::port_down,
                        .at_ms = parts_.clock.wall_ms(),
                        .name = parts_.config.ports[index].name});
    tell(index, PortChange::link, now_ms);
}

void Ports::watch_checksums() {
    constexpr auto kBad = static_cast<std::size_t>(routing::Drop::bad_checksum);
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        std::uint64_t received = 0;
        std::uint64_t bad = 0;
        for (const auto& worker : parts_.workers) {
            const dataplane::PortCounters& port = worker->counters().port[i];
            received += port.received.read();
            bad += port.drops[kBad].read();
        }
        if (ports_[i].checksums.observe(received, bad)) {
            log_warning("port " + parts_.config.ports[i].name +
                        ": most frames have a wrong UDP checksum and are dropped; the sender may "
                        "rely on checksum offload (on the sender: ethtool -K INTERFACE tx off)");
        }
    }
}

void Ports::tell(std::uint16_t index, PortChange change, std::uint64_t now_ms) const {
    for (const Observer& observer : observers_) {
        observer(index, change, now_ms);
    }
}

}  // namespace posthaste::controlplane
