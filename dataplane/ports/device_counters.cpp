// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/device_counters.h"

#include <pthread.h>
#include <rte_ethdev.h>

#include <array>
#include <atomic>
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
        // Since DPDK 25.11, only xstats have per-queue counters.
        const auto xstats = read_xstats(ethdev);
        if (!xstats) {
            return std::nullopt;
        }
        missed += receive_queue_errors(*xstats);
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

// Returns how much a driver's counter has grown from `last` to `now`, and updates `last`. A fall to
// half or less means that the counter was reset to 0. A smaller fall is ignored: i40e and ice
// compute some counters as the difference of two registers that they read at different times.
std::uint64_t advance_counter(std::uint64_t& last, std::uint64_t now) {
    if (now <= last / 2) {
        last = 0;
    }
    return now > last ? now - std::exchange(last, now) : 0;
}

}  // namespace

struct DeviceCounters::Reading {
    std::uint16_t ethdev = 0;
    Habits habits;
    PortStats beside;
    pthread_t thread{};
    bool with_xstats = false;
    std::optional<PortStats> result;
    Xstats xstats;
    std::atomic<bool> done{false};

    static void* run(void* argument) {
        Reading& reading = *static_cast<Reading*>(argument);
        reading.result = read_counters(reading.ethdev, reading.habits, reading.beside);
        if (reading.with_xstats && reading.result) {
            reading.xstats = read_xstats(reading.ethdev).value_or(Xstats{});
        }
        reading.done = true;
        return nullptr;
    }
};

DeviceCounters::DeviceCounters() = default;

DeviceCounters::~DeviceCounters() {
    finish_reading();
}

void DeviceCounters::update(std::uint16_t ethdev,
                            const Habits& habits,
                            const PortStats& beside,
                            ReadXstats extended) {
    // With `waits_for_counters`, all reads run in the background, so every call that asks for
    // xstats may find a read in progress. Remember the request until a new read can start.
    xstats_due_ = extended != ReadXstats::no || (xstats_due_ && habits.waits_for_counters);
    // Drivers do not lock their counters, so readings must not overlap.
    if (reading_ != nullptr && !reading_->done) {
        return;
    }
    finish_reading();
    auto next = std::make_unique<Reading>();
    next->ethdev = ethdev;
    next->habits = habits;
    next->beside = beside;
    next->with_xstats = std::exchange(xstats_due_, false);
    if (!habits.waits_for_counters && extended != ReadXstats::in_background) {
        Reading::run(next.get());
        add(*next);
        return;
    }
    // If the thread cannot be created, the next call retries.
    if (pthread_create(&next->thread, nullptr, Reading::run, next.get()) == 0) {
        reading_ = std::move(next);
    }
}

void DeviceCounters::finish_reading() {
    if (const std::unique_ptr<Reading> reading = std::move(reading_)) {
        pthread_join(reading->thread, nullptr);
        add(*reading);
    }
}

void DeviceCounters::take_over(DeviceCounters& earlier) {
    totals_ = earlier.totals_;
    last_ = earlier.last_;
    xstats_ = earlier.xstats_;
    last_xstats_ = earlier.last_xstats_;
    reading_ = std::move(earlier.reading_);
}

void DeviceCounters::add(const Reading& reading) {
    if (reading.result) {
        const PortStats& now = *reading.result;
        for (const auto counter : kDeviceCounters) {
            totals_.*counter += advance_counter(last_.*counter, now.*counter);
        }
    }
    for (const auto& [name, value] : reading.xstats) {
        xstats_[name] += advance_counter(last_xstats_[name], value);
    }
}

}  // namespace posthaste::dataplane
