// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/peer_queues.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>

#include <algorithm>
#include <array>
#include <atomic>

#include "dataplane/ports/driver_internals.h"

namespace posthaste::dataplane {

namespace {

// A copy of rte_eth_vhost_queue_event, whose header exists only if DPDK was built with the driver.
struct VhostQueueEvent {
    std::uint16_t queue;
    bool receive;
    bool enabled;
};

// The queues that a vhost guest has enabled. Written by DPDK's vhost thread.
struct alignas(64) GuestQueues {
    std::atomic<std::uint16_t> rx{0};  // index of the last enabled receive queue, plus 1
    std::atomic<std::uint16_t> tx{0};  // number of consecutive enabled transmit queues from 0
    std::array<bool, VhostQueues::kMax> rx_enabled{};
    std::array<bool, VhostQueues::kMax> tx_enabled{};

    void publish() noexcept {
        const auto last = std::find(rx_enabled.rbegin(), rx_enabled.rend(), true);
        rx = static_cast<std::uint16_t>(rx_enabled.rend() - last);
        tx = static_cast<std::uint16_t>(std::ranges::find(tx_enabled, false) - tx_enabled.begin());
    }

    void clear() noexcept {
        rx_enabled.fill(false);
        tx_enabled.fill(false);
        publish();
    }
};

// Indexed by ethdev port number. Static, since the driver may report an event while its Port is
// being closed.
std::array<GuestQueues, RTE_MAX_ETHPORTS> guest_queues;

constexpr std::array kGuestEvents = {RTE_ETH_EVENT_QUEUE_STATE, RTE_ETH_EVENT_INTR_LSC};

int on_guest_event(std::uint16_t ethdev,
                   rte_eth_event_type type,
                   void* /*argument*/,
                   void* /*result*/) {
    static const auto next_event = reinterpret_cast<int (*)(std::uint16_t, VhostQueueEvent*)>(
        dpdk_function("librte_net_vhost.so", "rte_eth_vhost_get_queue_event"));
    GuestQueues& guest = guest_queues[ethdev];
    if (type == RTE_ETH_EVENT_INTR_LSC) {
        // When a guest leaves, the driver disables its queues without queue events.
        rte_eth_link link{};
        if (rte_eth_link_get_nowait(ethdev, &link) == 0 && link.link_status == RTE_ETH_LINK_DOWN) {
            guest.clear();
        }
        return 0;
    }
    for (VhostQueueEvent event{}; next_event != nullptr && next_event(ethdev, &event) == 0;) {
        if (event.queue < VhostQueues::kMax) {
            (event.receive ? guest.rx_enabled : guest.tx_enabled)[event.queue] = event.enabled;
        }
    }
    guest.publish();
    return 0;
}

}  // namespace

VhostQueues::VhostQueues(std::uint16_t ethdev,
                         std::uint16_t port_queues,
                         std::uint16_t device_queues)
    : ethdev_(ethdev), port_queues_(port_queues), device_queues_(device_queues) {
    guest_queues[ethdev].clear();
    for (const rte_eth_event_type event : kGuestEvents) {
        (void)rte_eth_dev_callback_register(ethdev, event, on_guest_event, nullptr);
    }
}

VhostQueues::~VhostQueues() {
    for (const rte_eth_event_type event : kGuestEvents) {
        (void)rte_eth_dev_callback_unregister(ethdev_, event, on_guest_event, nullptr);
    }
}

bool VhostQueues::attach() {
    callbacks_.clear();
    for (std::uint16_t queue = 0; queue < port_queues_; ++queue) {
        if (!callbacks_.on_receive(ethdev_, queue, read_spares, this)) {
            return false;
        }
    }
    return true;
}

PeerQueues VhostQueues::enabled() const noexcept {
    return {guest_queues[ethdev_].rx.load(), guest_queues[ethdev_].tx.load()};
}

std::uint16_t VhostQueues::read_spares(std::uint16_t ethdev,
                                       std::uint16_t queue,
                                       rte_mbuf** frames,
                                       std::uint16_t count,
                                       std::uint16_t most,
                                       void* self) {
    const auto& port = *static_cast<const VhostQueues*>(self);
    const unsigned end = std::min(guest_queues[ethdev].rx.load(), port.device_queues_);
    const unsigned step = port.port_queues_;
    if (queue + step >= end) {
        return count;
    }
    const unsigned spares = (end - 1 - queue) / step;
    // Vary with time which spare queue is read first, so that a saturated queue cannot starve the
    // others.
    const auto first = static_cast<unsigned>((rte_rdtsc() >> 10) % spares);
    unsigned total = count;
    for (unsigned i = 0; i < spares && total < most; ++i) {
        const unsigned spare = queue + (1 + (first + i) % spares) * step;
        total += rte_eth_rx_burst(ethdev,
                                  static_cast<std::uint16_t>(spare),
                                  frames + total,
                                  static_cast<std::uint16_t>(most - total));
    }
    return static_cast<std::uint16_t>(total);
}

}  // namespace posthaste::dataplane
