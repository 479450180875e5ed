// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/bonds/queue_hooks.h"

#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>
#include <rte_ethdev.h>

#include <array>
#include <bit>

namespace posthaste::dataplane {

namespace {

static_assert(RTE_MAX_ETHPORTS <= 64, "a bit for each port number");

// Transmit callback that sets the short-timeout bit in LACP frames. The bonding driver sends each
// LACP frame in a burst of its own (tx_burst_8023ad), so longer bursts are skipped.
std::uint16_t set_short_timeout(std::uint16_t /*member*/,
                                std::uint16_t /*queue*/,
                                rte_mbuf** frames,
                                std::uint16_t count,
                                void* /*argument*/) {
    if (count == 1 && frames[0]->data_len >= sizeof(lacpdu_header)) {
        auto* const frame = rte_pktmbuf_mtod(frames[0], lacpdu_header*);
        if (frame->eth_hdr.ether_type == rte_cpu_to_be_16(RTE_ETHER_TYPE_SLOW) &&
            frame->lacpdu.subtype == SLOW_SUBTYPE_LACP) {
            frame->lacpdu.actor.state |= STATE_LACP_SHORT_TIMEOUT;
        }
    }
    return count;
}

// Receive callback that drains the backup members. It needs no lock: only the lcore that polls a
// queue of the bond polls that queue of the members.
std::uint16_t discard_from_backups(std::uint16_t bond,
                                   std::uint16_t queue,
                                   rte_mbuf** /*frames*/,
                                   std::uint16_t count,
                                   std::uint16_t /*most*/,
                                   void* members) {
    std::uint64_t left =
        static_cast<std::atomic<std::uint64_t>*>(members)->load(std::memory_order_acquire);
    for (; left != 0; left &= left - 1) {
        const int member = std::countr_zero(left);
        if (member != rte_eth_bond_primary_get(bond)) {
            std::array<rte_mbuf*, 32> unwanted;
            const std::uint16_t got = rte_eth_rx_burst(
                static_cast<std::uint16_t>(member), queue, unwanted.data(), unwanted.size());
            rte_pktmbuf_free_bulk(unwanted.data(), got);
        }
    }
    return count;
}

}  // namespace

bool QueueHooks::ask_for_fast_rate(std::uint16_t member, std::uint16_t tx_queues) {
    for (std::uint16_t queue = 0; queue < tx_queues; ++queue) {
        if (!callbacks_.on_transmit(member, queue, set_short_timeout, nullptr)) {
            return false;
        }
    }
    return true;
}

bool QueueHooks::empty_backups(std::uint16_t bond,
                               std::uint16_t rx_queues,
                               std::atomic<std::uint64_t>& members) {
    for (std::uint16_t queue = 0; queue < rx_queues; ++queue) {
        if (!callbacks_.on_receive(bond, queue, discard_from_backups, &members)) {
            return false;
        }
    }
    return true;
}

}  // namespace posthaste::dataplane
