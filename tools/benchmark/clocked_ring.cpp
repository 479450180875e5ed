// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/clocked_ring.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <cerrno>

namespace posthaste::tools {

ClockedRing::ClockedRing(const dataplane::Port& device, rte_mempool* pool)
    : fill_(device.rx_descriptors()),
      pool_(pool),
      ethdev_(device.ethdev()),
      queues_(device.rx_queues(), this),
      drivers_(std::make_unique<struct rte_eth_fp_ops>(rte_eth_fp_ops[ethdev_])) {
    struct rte_eth_fp_ops& functions = rte_eth_fp_ops[ethdev_];
    functions.rx_pkt_burst = receive;
    functions.rxq.data = queues_.data();
}

ClockedRing::~ClockedRing() {
    rte_eth_fp_ops[ethdev_] = *drivers_;
}

std::uint32_t ClockedRing::count(void* self) {
    RingFill& fill = static_cast<ClockedRing*>(self)->fill_;
    return fill.is_idle() ? 0 : fill.advance(rte_rdtsc());
}

std::uint16_t ClockedRing::receive(void* self, rte_mbuf** frames, std::uint16_t wanted) {
    ClockedRing& ring = *static_cast<ClockedRing*>(self);
    const std::uint32_t got = std::min<std::uint32_t>(count(self), wanted);
    if (got == 0 || rte_pktmbuf_alloc_bulk(ring.pool_, frames, got) != 0) {
        return 0;
    }
    ring.fill_.take(got);
    return static_cast<std::uint16_t>(got);
}

}  // namespace posthaste::tools
