// SPDX-License-Identifier: BSD-3-Clause
// Worker: the receive queues of a device that has several ports; see vlans/README.md.
#include "dataplane/stages/receive.h"
#include "dataplane/worker.h"

namespace posthaste::dataplane {

unsigned Worker::serve_vlans(const ForwardingState& forwarding, std::size_t queue) noexcept {
    constexpr unsigned kPollsMax = 4;
    const RxQueue& rx = options_.rx[queue];
    const PortView& port = forwarding.ports[rx.port];
    RxBacklog& backlog = rx_[queue];
    VlanSorter& sorter = *sorters_[queue];
    unsigned total = 0;
    for (unsigned polls = 1;; ++polls) {
        std::span<rte_mbuf* const> frames;
        if (backlog.is_in_use()) {
            backlog.read_ahead(port.ethdev, rx.queue, pool_is_short_);
            frames = backlog.take_oldest(options_.burst);
        } else {
            receive(burst_, port.ethdev, rx.queue, options_.burst);
            frames = std::span(burst_.frame).first(burst_.received.count());
            backlog.note_poll(burst_.received.count());
        }
        sorter.add(frames);
        total += static_cast<unsigned>(frames.size());
        if (frames.size() < options_.burst || polls == kPollsMax) {
            break;
        }
        run_sorted(forwarding, sorter, options_.burst, &Worker::forward);
    }
    if (total > 0) {
        run_sorted(forwarding, sorter, 1, &Worker::forward);
    }
    return total;
}

// Runs bursts while a port has at least `least` frames. One turn may have more frames than a
// transmit backlog holds, so they are sent after each burst.
void Worker::run_sorted(const ForwardingState& forwarding,
                        VlanSorter& sorter,
                        unsigned least,
                        Pipeline pipeline) noexcept {
    for (VlanSorter::Batch batch = sorter.take(least, options_.burst); !batch.frames.empty();
         batch = sorter.take(least, options_.burst)) {
        take_burst(forwarding, batch.port, batch.frames, pipeline);
        serve_tx(forwarding);
    }
}

// For frames that were read ahead, whatever their ports.
void Worker::take_frames(const ForwardingState& forwarding,
                         std::size_t queue,
                         std::span<rte_mbuf* const> frames,
                         Pipeline pipeline) noexcept {
    if (VlanSorter* const sorter = sorters_[queue].get()) {
        sorter->add(frames);
        run_sorted(forwarding, *sorter, 1, pipeline);
    } else {
        take_burst(forwarding, options_.rx[queue].port, frames, pipeline);
    }
}

}  // namespace posthaste::dataplane
