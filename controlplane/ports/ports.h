// SPDX-License-Identifier: BSD-3-Clause
// Ports: opens the devices of the configured ports, follows the loss and return of their links, and
// resets them. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <utility>
#include <vector>

#include "controlplane/command/event_log.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/pools.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/workers.h"
#include "controlplane/ports/checksum_alarm.h"
#include "controlplane/process/builder.h"
#include "controlplane/workers/worker_options.h"
#include "dataplane/ports/port.h"
#include "dataplane/ports/reconnect.h"

namespace posthaste::controlplane {

struct PortSlot {
    std::shared_ptr<dataplane::Port> device;  // shared with the thread that resets the device
    dataplane::Reconnect reconnect{false, false};
    bool up = false;                           // as in the ForwardingState, or in the next one
    std::uint16_t mtu = 0;                     // the same
    std::optional<std::uint64_t> pause_token;  // after this grace period no lcore uses the port
    PortConfig applied;                        // the settings that device and observers have
    ChecksumAlarm checksums;
};

enum class PortChange : std::uint8_t {
    link,  // the port went up or down
    mtu,
    settings,  // by a reload
};

class Ports final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const Pools& pools;
        routing::QsbrDomain& qsbr;
        Publisher& publisher;
        const Workers& workers;
        EventLog& events;
    };

    using Observer =
        std::function<void(std::uint16_t port, PortChange change, std::uint64_t now_ms)>;

    [[nodiscard]] static tl::expected<std::unique_ptr<Ports>, std::string> open(const Parts& parts);

    [[nodiscard]] tl::expected<void, std::string> configure(const Config& config,
                                                            std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void contribute(dataplane::ForwardingState& state) const override;
    void add_names(ValueKind kind, std::vector<std::string>& names) const override;
    // Closes the devices, whose rings hold mbufs.
    void stop() override;

    // The observer is called after each change, before workers learn of it.
    void observe(Observer observer) { observers_.push_back(std::move(observer)); }

    [[nodiscard]] std::size_t size() const noexcept { return ports_.size(); }

    [[nodiscard]] const PortSlot& operator[](std::size_t index) const { return ports_[index]; }

    // A bit for each port.
    [[nodiscard]] std::uint32_t bits_of_ports_up() const;
    // By port.
    [[nodiscard]] std::vector<DeviceQueues> queues() const;

  private:
    explicit Ports(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] tl::expected<void, std::string> open_ports();
    void drive_ports(std::uint64_t now_ms);
    void drive_port(std::uint16_t index, std::uint64_t now_ms);
    void reset_device(std::uint16_t index);
    void set_up(std::uint16_t index, bool up, std::uint64_t now_ms);
    void follow_mtu(std::uint16_t index, std::uint64_t now_ms);
    void watch_checksums();
    void tell(std::uint16_t index, PortChange change, std::uint64_t now_ms) const;

    Parts parts_;
    std::vector<PortSlot> ports_;
    std::vector<Observer> observers_;
    std::unique_ptr<Builder> device_resets_;  // null until the first reset of a device
};

}  // namespace posthaste::controlplane
