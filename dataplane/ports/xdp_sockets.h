// SPDX-License-Identifier: BSD-3-Clause
// Closes the AF_XDP sockets that DPDK's driver leaves open when it closes a device. While one is
// open, no process can use its queue of the interface.
//
// eth_dev_close() in af_xdp/rte_eth_af_xdp.c skips all queues but the first before DPDK 26.07, and
// in 22.11.11 miscounts the users of that one.
#pragma once

#include <sys/types.h>

#include <set>

#include "dataplane/ports/drivers.h"

namespace posthaste::dataplane {

class XdpSockets {
  public:
    // Call these around the set-up of a device's queues. They do nothing for other drivers.
    void begin_setup(const DriverTraits& driver);
    void end_setup();
    // Removes their descriptors and mapped rings. Call it after their device is closed.
    void close();

  private:
    bool is_xdp_ = false;
    std::set<ino_t> of_others_;
    std::set<ino_t> own_;
};

}  // namespace posthaste::dataplane
