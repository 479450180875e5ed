// SPDX-License-Identifier: BSD-3-Clause
// The part of Worker that serves a receive queue shared by several VLAN ports of one device; see
// vlans/README.md.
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
            // Leave frames in the backlog: emptying it would reset the overload state.
            more = backlog.size() > options_.burst;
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

// Forwards one burst for a VLAN port that has at least `least` frames waiting in the VlanSorter;
// returns false if no port has. Transmits right away, because one iteration of the worker's loop
// can produce more frames than a transmit backlog holds.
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
