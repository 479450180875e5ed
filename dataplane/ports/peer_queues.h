// SPDX-License-Identifier: BSD-3-Clause
// The queues that the peer of a vhost or memif port uses. They may differ from the port's, and
// change at any time.
#pragma once

#include <cstdint>

#include "dataplane/ports/queue_callbacks.h"

namespace posthaste::dataplane {

// Queue counts. Receive and transmit are from the router's point of view.
struct PeerQueues {
    std::uint16_t rx = 0;
    std::uint16_t tx = 0;

    friend bool operator==(const PeerQueues&, const PeerQueues&) = default;
};

// VhostQueues: tracks the queues that a vhost guest enables. The guest may use more queues than the
// workers poll, so the device gets extra (spare) receive queues. If workers poll n queues, a poll
// of queue q also reads the enabled queues q + n, q + 2n and so on. Owned by the control thread;
// destroy it before the device is closed.
class VhostQueues {
  public:
    static constexpr std::uint16_t kMax = 128;  // VHOST_MAX_QUEUE_PAIRS

    // Construct it before the device is configured, since a guest can connect once that is done.
    VhostQueues(std::uint16_t ethdev, std::uint16_t port_queues, std::uint16_t device_queues);
    ~VhostQueues();
    VhostQueues(const VhostQueues&) = delete;
    VhostQueues& operator=(const VhostQueues&) = delete;

    // Installs the receive callbacks, after the queues are set up. False: DPDK refused one.
    [[nodiscard]] bool attach();
    [[nodiscard]] PeerQueues enabled() const noexcept;

  private:
    // Receive callback that appends frames from the device's queues that no worker polls directly.
    // Runs on lcores.
    static std::uint16_t read_spares(std::uint16_t ethdev,
                                     std::uint16_t queue,
                                     rte_mbuf** frames,
                                     std::uint16_t count,
                                     std::uint16_t most,
                                     void* self);

    std::uint16_t ethdev_;
    std::uint16_t port_queues_;
    std::uint16_t device_queues_;
    QueueCallbacks callbacks_;
};

}  // namespace posthaste::dataplane
