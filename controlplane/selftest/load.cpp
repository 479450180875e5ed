// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/load.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_launch.h>
#include <rte_pause.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <utility>

#include "controlplane/process/eal.h"
#include "dataplane/stages/receive.h"
#include "dataplane/stages/segments.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr unsigned kLoadBurst = 32;

struct LoadShared {
    const LoadOrder& order;
    unsigned lcores = 0;
    unsigned senders = 0;
    std::atomic<unsigned> started{0};
    std::atomic<unsigned> senders_done{0};
    std::atomic<bool> is_cancelled{false};
};

struct LoadLcore {
    LoadShared* shared = nullptr;
    unsigned worker = 0;
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
};

unsigned count_at(const Device& device, unsigned worker, std::uint64_t batch) noexcept {
    unsigned count = 0;
    for (const std::uint16_t queue : device.of_worker(worker).rx) {
        count += count_frames(device, queue, batch);
    }
    return count;
}

// Reads both devices, as a worker does. A bond gets the frames of LACP in this way.
unsigned serve_queues(const LoadOrder& order, unsigned worker, std::uint64_t pass) noexcept {
    constexpr std::uint64_t kPassesPerUpkeep = 64;
    if (pass % kPassesPerUpkeep == 0) {
        order.sender.keep_alive(worker);
        order.receiver.keep_alive(worker);
        static_cast<void>(count_at(order.sender, worker, order.batch));
    }
    return count_at(order.receiver, worker, order.batch);
}

void send_load(LoadLcore& lcore, std::uint16_t queue) noexcept {
    const LoadOrder& order = lcore.shared->order;
    const auto hz = static_cast<double>(rte_get_tsc_hz());
    const double frames_per_cycle =
        static_cast<double>(order.frames_per_second) / lcore.shared->senders / hz;
    std::uint64_t now = rte_rdtsc();
    const std::uint64_t end = now + static_cast<std::uint64_t>(hz * order.ms / 1'000);
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
    double credit = 0;  // limited, so that no burst makes up for a pause
    for (std::uint64_t pass = 0;
         now < end && !lcore.shared->is_cancelled.load(std::memory_order_relaxed);
         ++pass) {
        const std::uint64_t before = std::exchange(now, rte_rdtsc());
        credit = order.frames_per_second == 0
                     ? kLoadBurst
                     : std::min(credit + static_cast<double>(now - before) * frames_per_cycle,
                                2.0 * kLoadBurst);
        if (const unsigned due = std::min(static_cast<unsigned>(credit), kLoadBurst); due > 0) {
            const unsigned taken = send_frames(order.sender, queue, order.frames, sent, due);
            sent += taken;
            credit -= taken;
        }
        received += serve_queues(order, lcore.worker, pass);
    }
    lcore.sent = sent;
    lcore.received = received;
}

int run_load_lcore(void* argument) {
    LoadLcore& lcore = *static_cast<LoadLcore*>(argument);
    LoadShared& shared = *lcore.shared;
    // No frame is sent before all receive queues are read.
    ++shared.started;
    while (shared.started < shared.lcores && !shared.is_cancelled) {
        rte_pause();
    }
    if (const auto queue = shared.order.sender.of_worker(lcore.worker).tx) {
        send_load(lcore, *queue);
        ++shared.senders_done;
    }
    // Frames wait in the transmit rings and in the switch.
    const std::uint64_t quiet = rte_get_tsc_hz() / 200;
    std::uint64_t received = 0;
    for (std::uint64_t pass = 0, last = rte_rdtsc(); !shared.is_cancelled; ++pass) {
        const unsigned count = serve_queues(shared.order, lcore.worker, pass);
        received += count;
        if (count > 0 || shared.senders_done < shared.senders) {
            last = rte_rdtsc();
        } else if (rte_rdtsc() - last > quiet) {
            break;
        }
    }
    lcore.received += received;
    return 0;
}

}  // namespace

unsigned send_frames(const Device& device,
                     std::uint16_t queue,
                     std::span<const std::vector<std::uint8_t>> frames,
                     std::uint64_t first,
                     unsigned count) noexcept {
    std::array<rte_mbuf*, kLoadBurst> burst{};
    count = std::min(count, kLoadBurst);
    if (rte_pktmbuf_alloc_bulk(device.pool(), burst.data(), count) != 0) {
        return 0;
    }
    std::size_t next = first % frames.size();
    for (rte_mbuf* const mbuf : std::span(burst).first(count)) {
        const std::vector<std::uint8_t>& frame = frames[next];
        next = next + 1 == frames.size() ? 0 : next + 1;
        std::memcpy(dataplane::bytes_of(mbuf), frame.data(), frame.size());
        mbuf->data_len = static_cast<std::uint16_t>(frame.size());
        mbuf->pkt_len = mbuf->data_len;
    }
    const unsigned taken =
        rte_eth_tx_burst(device.ethdev(), queue, burst.data(), static_cast<std::uint16_t>(count));
    rte_pktmbuf_free_bulk(burst.data() + taken, count - taken);
    return taken;
}

unsigned count_frames(const Device& device, std::uint16_t queue, std::uint64_t batch) noexcept {
    constexpr unsigned kBurstsMax = 8;  // a flood from elsewhere must not hold the caller
    std::array<rte_mbuf*, kLoadBurst> burst{};
    unsigned ours = 0;
    for (unsigned bursts = 0, count = kLoadBurst; count == kLoadBurst && bursts < kBurstsMax;
         ++bursts) {
        count = dataplane::receive_frames(device.ethdev(), queue, burst.data(), kLoadBurst);
        for (rte_mbuf* const mbuf : std::span(burst).first(count)) {
            const auto seen = read_probe(dataplane::first_segment(mbuf));
            ours += seen && seen->stamp.batch == batch ? 1 : 0;
        }
        rte_pktmbuf_free_bulk(burst.data(), count);
    }
    return ours;
}

Flood run_load(const LoadOrder& order, const std::function<bool()>& wait) {
    LoadShared shared{.order = order};
    std::vector<LoadLcore> lcores;
    for (unsigned worker = 0; worker < order.sender.workers(); ++worker) {
        const bool sends = order.sender.of_worker(worker).tx.has_value();
        shared.senders += sends ? 1 : 0;
        lcores.push_back({.shared = &shared, .worker = worker});
    }
    shared.lcores = static_cast<unsigned>(lcores.size());
    for (LoadLcore& lcore : lcores) {
        if (rte_eal_remote_launch(run_load_lcore, &lcore, lcore_of_worker(lcore.worker)) != 0) {
            shared.is_cancelled = true;
        }
    }
    Flood flood;
    for (const LoadLcore& lcore : lcores) {
        while (rte_eal_get_lcore_state(lcore_of_worker(lcore.worker)) == RUNNING) {
            if (!wait()) {
                shared.is_cancelled = true;
            }
        }
        rte_eal_wait_lcore(lcore_of_worker(lcore.worker));
        flood.sent += lcore.sent;
        flood.received += lcore.received;
    }
    return flood;
}

}  // namespace posthaste::controlplane::selftest
