// SPDX-License-Identifier: BSD-3-Clause
// QueueHooks: callbacks on the queues of a device, for two things that the bonding driver lacks:
// requesting the fast LACP rate, and draining backup members.
//
// They run on lcores, within rte_eth_rx_burst() and rte_eth_tx_burst(). Add and destroy them only
// while no lcore uses the device, and before it is closed.
#pragma once

#include <atomic>
#include <cstdint>

#include "dataplane/ports/queue_callbacks.h"

namespace posthaste::dataplane {

class QueueHooks {
  public:
    // Makes a member's LACP frames ask the partner for the fast rate: one LACP frame per second.
    // Returns false if DPDK refuses the callback.
    [[nodiscard]] bool ask_for_fast_rate(std::uint16_t member, std::uint16_t tx_queues);
    // For an active-backup bond: discards what its backup members receive. `members` is a bitmask
    // of the members' ethdev port numbers, and must outlive this object.
    [[nodiscard]] bool empty_backups(std::uint16_t bond,
                                     std::uint16_t rx_queues,
                                     std::atomic<std::uint64_t>& members);

    void clear() noexcept { callbacks_.clear(); }

  private:
    QueueCallbacks callbacks_;
};

}  // namespace posthaste::dataplane
