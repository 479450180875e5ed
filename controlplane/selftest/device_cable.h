// SPDX-License-Identifier: BSD-3-Clause
// DeviceCable: the Cable between two open devices. Main lcore only; load runs on the other lcores.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "controlplane/selftest/cable.h"
#include "controlplane/selftest/device.h"

namespace posthaste::controlplane::selftest {

// Thrown by each call that waits, once the test is to stop. No lcore runs by then.
struct Interrupted {};

class DeviceCable final : public Cable {
  public:
    DeviceCable(Device& first,
                Device& second,
                std::uint16_t udp_port,
                std::function<bool()> is_stopped);

    [[nodiscard]] const CableEnd& end(Side side) const override { return devices_[side]->end(); }

    [[nodiscard]] Link link(Side side) override { return devices_[side]->link(now_ms()); }

    [[nodiscard]] std::vector<Fate> exchange(Side from, std::span<const Probe> probes) override;
    void join(Side side, std::uint16_t vlan, const routing::IpAddress& address) override;
    [[nodiscard]] Flood overflow(Side from, const Probe& probe) override;
    [[nodiscard]] Flood load(Side from,
                             std::span<const Probe> probes,
                             std::uint64_t frames_per_second,
                             std::uint32_t ms) override;
    [[nodiscard]] std::uint64_t now_ms() override;
    void pause(std::uint32_t ms) override;

  private:
    using Frames = std::vector<std::vector<std::uint8_t>>;

    // Begins a new batch.
    [[nodiscard]] Frames write(std::span<const Probe> probes);
    // Reads all queues of a device. Returns how many probes have arrived for the first time.
    unsigned note_arrivals(Side side, const Frames& frames, std::vector<Fate>& fates);
    // Reads all queues of a device. Returns the number of frames of the batch.
    unsigned drain(Side side);
    // Counts the frames of a flood that are still on their way.
    void collect(Side side, Flood& flood);
    // Keeps the devices alive, and sleeps for a millisecond. It does not read the queues of `side`.
    void idle(Side side);

    std::array<Device*, 2> devices_;
    std::uint16_t udp_port_;
    std::function<bool()> is_stopped_;
    std::uint64_t batch_;
};

}  // namespace posthaste::controlplane::selftest
