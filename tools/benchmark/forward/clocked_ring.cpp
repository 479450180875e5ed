// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/clocked_ring.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <cerrno>

#include "routing/base/check.h"

namespace posthaste::tools {

ClockedRing::ClockedRing(const dataplane::Port& device, unsigned capacity, rte_mempool* pool)
    : fill_(capacity),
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

void ClockedRing::offer(double frames_per_cycle) {
    rte_pktmbuf_free_bulk(buffers_.data(), static_cast<unsigned>(buffers_.size()));
    buffers_.resize(frames_per_cycle == 0 ? 0 : fill_.capacity());
    // set_rx_ring() has sized the pool.
    CHECK(buffers_.empty() ||
          rte_pktmbuf_alloc_bulk(pool_, buffers_.data(), fill_.capacity()) == 0);
    fill_.offer(frames_per_cycle, rte_rdtsc());
}

std::uint16_t ClockedRing::receive(void* self, rte_mbuf** frames, std::uint16_t wanted) {
    ClockedRing& ring = *static_cast<ClockedRing*>(self);
    const unsigned waiting = ring.fill_.is_idle() ? 0 : ring.fill_.advance(rte_rdtsc());
    const unsigned got = std::min<unsigned>(waiting, wanted);
    if (got == 0 || rte_pktmbuf_alloc_bulk(ring.pool_, frames, got) != 0) {
        return 0;
    }
    for (unsigned i = 0; i < got; ++i) {
        std::swap(frames[i], ring.buffers_[ring.next_]);
        ring.next_ = ring.next_ + 1 == ring.buffers_.size() ? 0 : ring.next_ + 1;
    }
    ring.fill_.take(got);
    return static_cast<std::uint16_t>(got);
}

}  // namespace posthaste::tools
