// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/device_counters.h"

#include <pthread.h>
#include <rte_ethdev.h>

#include <array>
#include <atomic>
#include <iterator>
#include <numeric>
#include <optional>
#include <utility>

namespace posthaste::dataplane {
namespace {

constexpr std::array kDeviceCounters = {&PortStats::rx_frames,
                                        &PortStats::rx_bytes,
                                        &PortStats::rx_missed,
                                        &PortStats::rx_errors,
                                        &PortStats::rx_no_mbuf,
                                        &PortStats::tx_frames,
                                        &PortStats::tx_bytes,
                                        &PortStats::tx_errors};

std::optional<PortStats> read_counters(std::uint16_t ethdev,
                                       const Habits& habits,
                                       const PortStats& beside) {
    rte_eth_stats raw{};
    if (rte_eth_stats_get(ethdev, &raw) != 0) {
        return std::nullopt;
    }
    std::uint64_t missed = beside.rx_missed;
    if (habits.counts_missed_by_queue) {
        missed = std::accumulate(std::begin(raw.q_errors), std::end(raw.q_errors), missed);
    }
    return PortStats{.rx_frames = raw.ipackets + beside.rx_frames,
                     .rx_bytes = raw.ibytes + beside.rx_bytes,
                     .rx_missed = raw.imissed + missed,
                     .rx_errors = raw.ierrors,
                     .rx_no_mbuf = raw.rx_nombuf,
                     .tx_frames = raw.opackets,
                     .tx_bytes = raw.obytes,
                     .tx_errors = raw.oerrors};
}

}  // namespace

struct DeviceCounters::Reading {
    std::uint16_t ethdev = 0;
    Habits habits;
    PortStats beside;
    pthread_t thread{};
    std::optional<PortStats> result;
    std::atomic<bool> done{false};

    static void* run(void* argument) {
        Reading& reading = *static_cast<Reading*>(argument);
        reading.result = read_counters(reading.ethdev, reading.habits, reading.beside);
        reading.done = true;
        return nullptr;
    }
};

DeviceCounters::DeviceCounters() = default;

DeviceCounters::~DeviceCounters() {
    finish_reading();
}

void DeviceCounters::update(std::uint16_t ethdev, const Habits& habits, const PortStats& beside) {
    if (!habits.waits_for_counters) {
        if (const auto now = read_counters(ethdev, habits, beside)) {
            add(*now);
        }
        return;
    }
    if (reading_ != nullptr && !reading_->done) {
        return;
    }
    finish_reading();
    auto next = std::make_unique<Reading>();
    next->ethdev = ethdev;
    next->habits = habits;
    next->beside = beside;
    // Without a thread, the next call tries again.
    if (pthread_create(&next->thread, nullptr, Reading::run, next.get()) == 0) {
        reading_ = std::move(next);
    }
}

void DeviceCounters::finish_reading() {
    if (const std::unique_ptr<Reading> reading = std::move(reading_)) {
        pthread_join(reading->thread, nullptr);
        if (reading->result) {
            add(*reading->result);
        }
    }
}

void DeviceCounters::take_over(DeviceCounters& earlier) {
    totals_ = earlier.totals_;
    last_ = earlier.last_;
    reading_ = std::move(earlier.reading_);
}

// A counter that has lost half of its value has begun again. A smaller step back is none: i40e and
// ice subtract registers that they read one after the other.
void DeviceCounters::add(const PortStats& now) {
    for (const auto counter : kDeviceCounters) {
        if (now.*counter <= last_.*counter / 2) {
            last_.*counter = 0;
        }
        if (now.*counter > last_.*counter) {
            totals_.*counter += now.*counter - last_.*counter;
            last_.*counter = now.*counter;
        }
    }
}

}  // namespace posthaste::dataplane
