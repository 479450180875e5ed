// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/inject.h"

#include <rte_mbuf.h>

#include <array>

#include "dataplane/stages/receive.h"
#include "dataplane/stages/transmit.h"

namespace posthaste::dataplane {

bool transmit_injected(const Injected& item,
                       std::span<TxBacklog> tx,
                       WorkerCounters& counters) noexcept {
    PortCounters& port = counters.port[item.port];
    counters.injected.add(1);
    port.queued.add(1);
    if (enqueue(item.frame, tx[item.port])) {
        return true;
    }
    rte_pktmbuf_free(item.frame);
    port.tx_discarded.add(1);
    return false;
}

void take_resubmitted(Burst& burst,
                      std::span<const Injected> items,
                      LaneMask& left,
                      std::uint32_t now_ms) noexcept {
    const std::uint16_t port = items[*left.begin()].port;
    std::array<rte_mbuf*, kBurstMax> frames;
    unsigned count = 0;
    for (const unsigned i : left) {
        if (items[i].port == port) {
            frames[count++] = items[i].frame;
            left.clear(i);
        }
    }
    begin(burst, port, now_ms);
    take(burst, std::span(frames).first(count));
    burst.origin = Origin::resubmitted;
}

}  // namespace posthaste::dataplane
