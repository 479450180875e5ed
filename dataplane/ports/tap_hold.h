// SPDX-License-Identifier: BSD-3-Clause
// TapHold: keeps the kernel interface of a tap port, with the host's addresses and routes, while
// the device is closed and opened again, also by another process.
//
// The kernel deletes the interface with its last descriptor. A hold is a descriptor that gets no
// frames, like the driver's own (tun_alloc in tap/rte_eth_tap.c).
#pragma once

#include "dataplane/ports/vdev.h"

namespace posthaste::dataplane {

// A tap without a fixed `iface`: the kernel chooses a new name whenever the device is opened.
[[nodiscard]] bool is_unnamed_tap(const DeviceString& device);

class TapHold {
  public:
    // Creates the interface if it is missing. Holds nothing if the device is no named tap, or after
    // an error, which the driver then reports.
    explicit TapHold(const DeviceString& device);
    // Undoes what `persist` in arguments_for_probe() does beyond the life of the device.
    ~TapHold();
    TapHold(const TapHold&) = delete;
    TapHold& operator=(const TapHold&) = delete;

    // Without these arguments, the driver would give the interface a new MAC address, and would set
    // it down at each stop, which removes its routes and IPv6 addresses.
    [[nodiscard]] DeviceString arguments_for_probe(DeviceString device);

  private:
    int descriptor_ = -1;
    bool ends_persistence_ = false;
};

}  // namespace posthaste::dataplane
