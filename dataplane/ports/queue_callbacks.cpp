// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/queue_callbacks.h"

#include <rte_ethdev.h>
#include <rte_malloc.h>

namespace posthaste::dataplane {

bool QueueCallbacks::on_receive(std::uint16_t ethdev,
                                std::uint16_t queue,
                                OnReceive call,
                                void* argument) {
    return keep({rte_eth_add_rx_callback(ethdev, queue, call, argument), ethdev, queue, true});
}

bool QueueCallbacks::on_transmit(std::uint16_t ethdev,
                                 std::uint16_t queue,
                                 OnTransmit call,
                                 void* argument) {
    return keep({rte_eth_add_tx_callback(ethdev, queue, call, argument), ethdev, queue, false});
}

bool QueueCallbacks::keep(const Added& added) {
    if (added.callback != nullptr) {
        added_.push_back(added);
    }
    return added.callback != nullptr;
}

void QueueCallbacks::clear() noexcept {
    for (const Added& one : added_) {
        const auto remove = one.receives ? rte_eth_remove_rx_callback : rte_eth_remove_tx_callback;
        if (remove(one.ethdev, one.queue, one.callback) == 0) {
            // DPDK does not free a removed callback: only the caller knows when no lcore reads it.
            rte_free(const_cast<rte_eth_rxtx_callback*>(one.callback));
        }
    }
    added_.clear();
}

}  // namespace posthaste::dataplane
