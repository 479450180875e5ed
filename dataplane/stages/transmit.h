// SPDX-License-Identifier: BSD-3-Clause
// transmit: moves finished and answered frames into the transmit backlogs, and sends the backlogs
// to the ports. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/counters.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"

struct rte_ring;

namespace posthaste::dataplane {

// How a worker sends on a port. A port may have fewer transmit queues than there are workers. A
// worker without a queue puts its frames into the `handoff` ring (multi-producer, single-consumer,
// of rte_mbuf*) of a worker that has one.
struct TxQueue {
    std::uint16_t queue = 0;
    rte_ring* handoff = nullptr;   // null: only this worker uses the queue
    bool owner = true;             // this worker sends on the queue and empties `handoff`
    rte_ring* fallback = nullptr;  // `handoff` of queue 0, for when the peer lacks this queue

    // Null: this worker calls the driver itself.
    [[nodiscard]] rte_ring* ring_to_use(const PortView& port) const noexcept {
        if (queue >= port.tx_queue_limit) [[unlikely]] {
            return fallback;
        }
        return owner ? nullptr : handoff;
    }
};

// Puts finished lanes into the backlog of their egress port, where their slots are reserved, and
// answered lanes into that of the ingress port. Then ends all reservations. `tx` is indexed by
// port.
void transmit(Burst& burst, std::span<TxBacklog> tx) noexcept;

// Puts one frame that belongs to no burst into the backlog. False: it is full, and the caller keeps
// the frame.
[[nodiscard]] bool enqueue(rte_mbuf* frame, TxBacklog& backlog) noexcept;

// Sends the backlog until the queue takes no more, and returns how many frames moved. First adds
// frames from the handoff ring, as far as there is room. If the port is not up, discards the
// backlog.
unsigned flush(TxBacklog& backlog,
               const TxQueue& to,
               const PortView& port,
               PortCounters& counters) noexcept;

// Like flush(), but takes no frames from the handoff ring, since they could use reserved slots. For
// use within a burst.
unsigned relieve(TxBacklog& backlog,
                 const TxQueue& to,
                 const PortView& port,
                 PortCounters& counters) noexcept;

// Lets LACP bonds send the frames of their protocol. Their driver does that only within a transmit
// call, and needs one every 100 ms. `tx` is indexed by port.
void send_lacp(const ForwardingState& forwarding, std::span<const TxQueue> tx) noexcept;

// Frees the frames in the backlog and counts them.
unsigned discard(TxBacklog& backlog, PortCounters& counters) noexcept;

}  // namespace posthaste::dataplane
