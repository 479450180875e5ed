// SPDX-License-Identifier: BSD-3-Clause
// DeviceCounters: the counters of one device, as totals that never go back.
//
// A driver's counters begin at 0 after a reset, and some drivers cannot tell them for a while. A
// total that followed them would count all earlier losses again. For the thread that owns the Port.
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
    std::uint64_t tx_stuck =
        0;  // of these, on a socket port: their host has too much in the kernel
    routing::IpAddress stuck_host{};  // of the last such frame
};

enum class ReadXstats : std::uint8_t { no, now, in_background };

class DeviceCounters {
  public:
    DeviceCounters();
    ~DeviceCounters();
    DeviceCounters(const DeviceCounters&) = delete;
    DeviceCounters& operator=(const DeviceCounters&) = delete;

    // Reads the device, and never waits for its host. If the driver would wait, another thread
    // reads, and the next call adds the result. `beside` has the frames received and missed that
    // the driver does not count.
    void update(std::uint16_t ethdev,
                const Habits& habits,
                const PortStats& beside,
                ReadXstats extended);
    // Waits until no other thread reads. Call it before the device is stopped, reset or closed.
    void finish_reading();
    // Goes on from the totals of `earlier`, which keeps them but no longer reads.
    void take_over(DeviceCounters& earlier);

    [[nodiscard]] const PortStats& totals() const noexcept { return totals_; }

    [[nodiscard]] const Xstats& xstats() const noexcept { return xstats_; }

  private:
    struct Reading;

    void add(const Reading& reading);

    PortStats totals_;
    PortStats last_;                    // as the driver told them
    std::unique_ptr<Reading> reading_;  // null: no other thread reads
    Xstats xstats_;
    Xstats last_xstats_;
    bool xstats_due_ = false;
};

}  // namespace posthaste::dataplane
