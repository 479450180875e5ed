// SPDX-License-Identifier: BSD-3-Clause
// Worker: the receive queues of a device that has several ports; see vlans/README.md.
#include "dataplane/stages/receive.h"
#include "dataplane/worker.h"

namespace posthaste::dataplane {

unsigned Worker::serve_vlans(const ForwardingState& forwarding, std::size_t queue) noexcept {
    const RxQueue& rx = options_.rx[queue];
    const PortView& port = forwarding.ports[rx.port];
    RxBacklog& backlog = rx_[queue];
    unsigned total = 0;
    bool more = true;
    for (unsigned polls = 1; more; ++polls) {
        std::span<rte_mbuf* const> frames;
        if (backlog.is_in_use()) {
            shed_surplus(forwarding, queue);
            frames = backlog.take_oldest(options_.burst);
            more = backlog.size() > options_.burst;  // an empty backlog would end load shedding
        } else {
            receive(burst_, port.ethdev, rx.queue, options_.burst);
            frames = std::span(burst_.frame).first(burst_.received.count());
            backlog.note_poll(burst_.received.count(), port.ethdev, rx.queue);
        }
        sorters_[queue]->to_forward.add(frames);
        total += static_cast<unsigned>(frames.size());
        more = more && frames.size() == options_.burst && polls < kVlanPollsMax;
        while (total > 0 && forward_sorted(forwarding, queue, more ? options_.burst : 1)) {
            if (backlog.size() > 0) {  // shed between bursts: a flood soon fills the ring
                shed_surplus(forwarding, queue);
            }
        }
    }
    return total;
}

// Forwards one burst of a port that has at least `least` sorted frames; false if no port has. One
// iteration can yield more frames than a transmit backlog holds, so they are sent at once.
bool Worker::forward_sorted(const ForwardingState& forwarding,
                            std::size_t queue,
                            unsigned least) noexcept {
    const VlanSorter::Batch batch = sorters_[queue]->to_forward.take(least, options_.burst);
    if (batch.frames.empty()) {
        return false;
    }
    take_burst(forwarding, batch.port, batch.frames, &Worker::forward);
    serve_tx(forwarding);
    return true;
}

}  // namespace posthaste::dataplane
