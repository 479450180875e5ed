// SPDX-License-Identifier: BSD-3-Clause
// DeviceCounters: the counters of one device, as totals that never decrease.
//
// A driver's counters restart at 0 after a reset, and some drivers cannot report them for a while.
// If the totals fell too, code that tracks their increase would count all earlier losses again.
// Used by the thread that owns the Port.
#pragma once

#include <cstdint>
#include <memory>

#include "dataplane/ports/drivers.h"
#include "dataplane/ports/xstats.h"
#include "routing/base/address.h"

namespace posthaste::dataplane {

struct PortStats {
    std::uint64_t rx_frames = 0;
    std::uint64_t rx_bytes = 0;
    std::uint64_t rx_missed = 0;  // dropped: no free receive descriptor
    std::uint64_t rx_errors = 0;
    std::uint64_t rx_no_mbuf = 0;
    std::uint64_t tx_frames = 0;
    std::uint64_t tx_bytes = 0;
    std::uint64_t tx_errors = 0;
    // Only for `device = socket`: the part of tx_errors that was dropped because the kernel had too
    // much data queued for the destination host.
    std::uint64_t tx_stuck = 0;
    routing::IpAddress stuck_host{};  // destination of the last tx_stuck frame
};

enum class ReadXstats : std::uint8_t { no, now, in_background };

class DeviceCounters {
  public:
    DeviceCounters();
    ~DeviceCounters();
    DeviceCounters(const DeviceCounters&) = delete;
    DeviceCounters& operator=(const DeviceCounters&) = delete;

    // Reads the device's counters into the totals. If the driver may block, as when a virtual NIC
    // asks its host, a background thread reads them and a later call adds the result. `beside`:
    // counts of received and missed frames that the driver omits, to be added to its counters.
    void update(std::uint16_t ethdev,
                const Habits& habits,
                const PortStats& beside,
                ReadXstats extended);
    // Waits for any background read. Call it before the device is stopped, reset or closed.
    void finish_reading();
    // Copies the totals of `earlier` and takes over its background read, to continue counting for
    // the same device. `earlier` keeps its totals.
    void take_over(DeviceCounters& earlier);

    [[nodiscard]] const PortStats& totals() const noexcept { return totals_; }

    [[nodiscard]] const Xstats& xstats() const noexcept { return xstats_; }

  private:
    struct Reading;

    void add(const Reading& reading);

    PortStats totals_;
    PortStats last_;                    // the driver's values at the last read
    std::unique_ptr<Reading> reading_;  // the background read; null: none
    Xstats xstats_;
    Xstats last_xstats_;
    bool xstats_due_ = false;
};

}  // namespace posthaste::dataplane
