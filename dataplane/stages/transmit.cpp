// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/transmit.h"

#include <rte_ethdev.h>
#include <rte_ring.h>

#include <algorithm>

namespace posthaste::dataplane {

namespace {

// Receive offload flags must not reach the transmit queue, where the same bits may request
// offloads.
constexpr std::uint64_t kKeptFlags = RTE_MBUF_F_INDIRECT | RTE_MBUF_F_EXTERNAL;

rte_mbuf* outgoing(rte_mbuf* frame) noexcept {
    frame->ol_flags &= kKeptFlags;
    return frame;
}

void push(rte_mbuf* frame, TxBacklog& backlog) noexcept {
    backlog.push(outgoing(frame));
}

std::uint64_t total_bytes(std::span<rte_mbuf* const> frames) noexcept {
    std::uint64_t bytes = 0;
#pragma GCC unroll 4
    for (const rte_mbuf* frame : frames) {
        bytes += frame->pkt_len;
    }
    return bytes;
}

unsigned take_over(TxBacklog& backlog, rte_ring* handoff) noexcept {
    unsigned total = 0;
    while (backlog.size() < backlog.capacity()) {
        std::array<rte_mbuf*, kBurstMax> frames;
        const unsigned wanted = std::min<unsigned>(kBurstMax, backlog.capacity() - backlog.size());
        const unsigned count = rte_ring_sc_dequeue_burst(
            handoff, reinterpret_cast<void**>(frames.data()), wanted, nullptr);
        for (unsigned i = 0; i < count; ++i) {
            backlog.push(frames[i]);
        }
        total += count;
        if (count < wanted) {
            break;
        }
    }
    return total;
}

unsigned hand_over(TxBacklog& backlog, rte_ring* handoff) noexcept {
    unsigned total = 0;
    while (backlog.size() > 0) {
        const std::span<rte_mbuf*> frames = backlog.front();
        const unsigned count = rte_ring_mp_enqueue_burst(handoff,
                                                         reinterpret_cast<void**>(frames.data()),
                                                         static_cast<unsigned>(frames.size()),
                                                         nullptr);
        backlog.pop(count);
        total += count;
        if (count < frames.size()) {
            break;
        }
    }
    return total;
}

unsigned send(TxBacklog& backlog,
              const PortView& port,
              std::uint16_t queue,
              PortCounters& counters) noexcept {
    // A socket port makes longer trains if it sees more frames at once.
    const std::size_t most = port.rules.on_socket ? 4 * kBurstMax : kBurstMax;
    unsigned total = 0;
    while (backlog.size() > 0) {
        const std::span<rte_mbuf*> all = backlog.front();
        const auto offered = static_cast<std::uint16_t>(std::min<std::size_t>(all.size(), most));
        const std::span<rte_mbuf*> frames = all.first(offered);
        std::uint64_t bytes = total_bytes(frames);  // the driver owns sent frames
        const std::uint16_t sent = rte_eth_tx_burst(port.ethdev, queue, frames.data(), offered);
        bytes -= total_bytes(frames.subspan(sent));
        backlog.pop(sent);
        counters.transmitted.add(sent);
        counters.transmitted_bytes.add(bytes);
        total += sent;
        if (sent < offered) {
            break;
        }
    }
    return total;
}

}  // namespace

void transmit(Burst& burst, std::span<TxBacklog> tx) noexcept {
    // Usually all frames go to one port.
    for (LaneMask left = burst.finished; left.any();) {
        const std::uint16_t egress = burst.egress[*left.begin()];
        const LaneMask same = like_first(left, burst.egress);
        TxBacklog::Row row(tx[egress]);
        if (const unsigned count = same.count(); same == LaneMask::first(count)) [[likely]] {
            const std::span frames = std::span(burst.frame).first(count);
#pragma GCC unroll 4
            for (rte_mbuf* const frame : frames) {
                static_cast<void>(outgoing(frame));
            }
            row.push(frames);
        } else {
            for (const unsigned lane : same) {
                row.push(outgoing(burst.frame[lane]));
            }
        }
        left = left - same;
    }
    burst.sent |= burst.finished;
    burst.finished = LaneMask();
    for (const unsigned lane : burst.answered) {
        push(burst.frame[lane], tx[burst.ingress]);
    }
    for (TxBacklog& backlog : tx) {
        backlog.give_back_reservations();
    }
}

bool enqueue(rte_mbuf* frame, TxBacklog& backlog) noexcept {
    if (!backlog.has_room()) {
        return false;
    }
    push(frame, backlog);
    return true;
}

unsigned flush(TxBacklog& backlog,
               const TxQueue& to,
               const PortView& port,
               PortCounters& counters) noexcept {
    unsigned count = 0;
    if (to.handoff != nullptr && to.owner) {
        count = take_over(backlog, to.handoff);
        counters.taken_over.add(count);
    }
    return count + relieve(backlog, to, port, counters);
}

unsigned relieve(TxBacklog& backlog,
                 const TxQueue& to,
                 const PortView& port,
                 PortCounters& counters) noexcept {
    if (backlog.size() == 0) {
        return 0;
    }
    if (!port.up) {
        return discard(backlog, counters);
    }
    unsigned moved = 0;
    if (rte_ring* const ring = to.ring_to_use(port)) {
        moved = hand_over(backlog, ring);
        counters.handed_over.add(moved);
    } else {
        moved = send(backlog, port, to.queue, counters);
    }
    counters.backlog.set(backlog.size());
    return moved;
}

void send_lacp(const ForwardingState& forwarding, std::span<const TxQueue> tx) noexcept {
    for (std::size_t port = 0; port < tx.size(); ++port) {
        const PortView& view = forwarding.ports[port];
        if (view.speaks_lacp && tx[port].owner && tx[port].queue == 0) {
            rte_mbuf* none = nullptr;
            (void)rte_eth_tx_burst(view.ethdev, 0, &none, 0);
        }
    }
}

unsigned discard(TxBacklog& backlog, PortCounters& counters) noexcept {
    unsigned total = 0;
    while (backlog.size() > 0) {
        const std::span<rte_mbuf*> frames = backlog.front();
        const auto count = static_cast<unsigned>(frames.size());
        rte_pktmbuf_free_bulk(frames.data(), count);
        backlog.pop(count);
        total += count;
    }
    counters.tx_discarded.add(total);
    counters.backlog.set(0);
    return total;
}

}  // namespace posthaste::dataplane
