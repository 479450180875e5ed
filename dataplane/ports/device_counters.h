// SPDX-License-Identifier: BSD-3-Clause
// DeviceCounters: the counters of one device, as totals that never decrease.
//
// A driver's counters restart at 0 after a reset, and some drivers cannot report them for a while.
// A total that followed them would count all earlier losses again. Used by the thread that owns the
// Port.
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
    // Socket port: the tx_errors to hosts that have too much data queued in the kernel.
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

    // Reads the device's counters without waiting for its host. If the driver would block, a
    // background thread reads them, and the next call adds the result. `beside`: received and
    // missed frames that the driver does not count.
    void update(std::uint16_t ethdev,
                const Habits& habits,
                const PortStats& beside,
                ReadXstats extended);
    // Waits for any background read. Call it before the device is stopped, reset or closed.
    void finish_reading();
    // Continues from the totals of `earlier`, which keeps its totals but no longer reads.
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
