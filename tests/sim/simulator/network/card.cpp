// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/card.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <cstring>

#include "routing/base/check.h"

namespace posthaste::sim {

namespace {

std::uint16_t receive_burst(std::uint16_t ethdev,
                            std::uint16_t /*queue*/,
                            rte_mbuf** frames,
                            std::uint16_t count,
                            std::uint16_t most,
                            void* from) {
    auto& queue = *static_cast<Card::Queue*>(from);
    queue.worker.join();
    for (; count < most && !queue.frames.empty(); queue.frames.pop_front()) {
        if (rte_mbuf* const frame = rte_pktmbuf_alloc(queue.pool)) {
            const Bytes& bytes = queue.frames.front();
            std::memcpy(rte_pktmbuf_append(frame, static_cast<std::uint16_t>(bytes.size())),
                        bytes.data(),
                        bytes.size());
            frame->port = ethdev;
            frames[count++] = frame;
        }
    }
    return count;
}

// The null device frees the frames afterwards.
std::uint16_t transmit_burst(std::uint16_t /*ethdev*/,
                             std::uint16_t queue,
                             rte_mbuf** frames,
                             std::uint16_t count,
                             void* interface) {
    const CardFaults& faults = static_cast<Interface*>(interface)->card_faults;
    while (faults.driver_hangs) {
        Thread::running->wait_for_whole(kSecond);
    }
    TransmitStall& stall = static_cast<Interface*>(interface)->stall;
    stall.pause_frames += stall.paused && stall.counts_pauses ? 1 : 0;
    if (faults.cannot_transmit || stall.paused) {
        return 0;
    }
    if (queue == stall.hung_queue) {
        constexpr unsigned kRingFrames = 512;
        const unsigned taken = std::min<unsigned>(count, kRingFrames - stall.ring_used);
        stall.ring_used += taken;
        return static_cast<std::uint16_t>(taken);
    }
    for (const rte_mbuf* part : std::span(frames, count)) {
        Bytes frame;
        for (; part != nullptr; part = part->next) {
            const auto* const first = rte_pktmbuf_mtod(part, const std::uint8_t*);
            frame.insert(frame.end(), first, first + part->data_len);
        }
        static_cast<Interface*>(interface)->send_frame(std::move(frame));
    }
    return count;
}

}  // namespace

Card::Card(std::uint16_t ethdev, Interface& interface, std::vector<Queue> queues)
    : interface_(interface), queues_(std::move(queues)) {
    rte_eth_dev_info device{};
    CHECK(!interface.driver && rte_eth_dev_info_get(ethdev, &device) == 0);
    for (std::uint16_t queue = 0; queue < device.nb_rx_queues; ++queue) {
        CHECK(callbacks_.on_receive(ethdev, queue, receive_burst, &queues_.at(queue)));
    }
    for (std::uint16_t queue = 0; queue < device.nb_tx_queues; ++queue) {
        CHECK(callbacks_.on_transmit(ethdev, queue, transmit_burst, &interface));
    }
    interface.card_faults = {};
    interface.stall.ring_used = 0;
    if (!interface.stall.survives_reset) {
        interface.stall.hung_queue = -1;
    }
    interface.driver = [this](Bytes frame) { take(std::move(frame)); };
}

// A flow keeps its queue, as with RSS.
void Card::take(Bytes frame) {
    const Flow flow = queues_.size() > 1 ? Packet::of(frame).value_or(Packet{}).flow : Flow{};
    Queue& queue = queues_[(flow.from.ip + flow.from.port) % queues_.size()];
    if (queue.frames.size() < queue.descriptors) {
        queue.frames.push_back(std::move(frame));
        queue.worker.wake_all();
    } else {
        ++interface_.card_faults.missed_frames;
    }
}

}  // namespace posthaste::sim
