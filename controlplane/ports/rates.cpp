// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/rates.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

namespace {

Json worker_rates(const RateSample& begin, const RateSample& end) {
    const std::uint64_t ms = end.at_ms - begin.at_ms;
    Json rows = Json::array();
    for (std::size_t i = 0; i < begin.workers.size(); ++i) {
        const WorkerRateTotals& from = begin.workers[i];
        const WorkerRateTotals& to = end.workers[i];
        // The two cycle counters are not read at the same instant.
        const std::uint64_t cycles = to.total_cycles - from.total_cycles;
        const std::uint64_t busy = std::min(to.busy_cycles - from.busy_cycles, cycles);
        rows.push_back(
            {{"worker", i},
             {"busy_percent", cycles == 0 ? 0 : (busy * 100 + cycles / 2) / cycles},
             {"received_per_second", per_second(to.received - from.received, ms)},
             {"transmitted_per_second", per_second(to.transmitted - from.transmitted, ms)},
             {"dropped_per_second", per_second(to.dropped - from.dropped, ms)}});
    }
    return rows;
}

}  // namespace

std::uint64_t per_second(std::uint64_t count, std::uint64_t ms) noexcept {
    return ms == 0 ? 0 : (count * 1'000 + ms - 1) / ms;
}

void Rates::add(RateSample sample) {
    std::uint64_t unread = 0;
    for (const PortTotals& port : sample.ports) {
        unread += port.missed + port.drops[static_cast<std::size_t>(routing::Drop::shed)];
    }
    if (std::exchange(unread_, unread) < unread) {
        overloaded_ms_ = sample.at_ms;
    }
    if (samples_.size() > kSecondsMax) {
        samples_.pop_front();
    }
    samples_.push_back(std::move(sample));
}

Json Rates::until(const RateSample& now,
                  unsigned seconds,
                  const std::vector<std::string>& names) const {
    const RateSample* begin = samples_.empty() ? &now : &samples_.front();
    for (const RateSample& sample : samples_) {
        begin = now.at_ms - sample.at_ms >= seconds * std::uint64_t{1'000} ? &sample : begin;
    }
    const std::uint64_t ms = now.at_ms - begin->at_ms;
    Json ports = Json::array();
    Json drops = Json::array();
    for (std::size_t i = 0; i < names.size(); ++i) {
        const PortTotals& from = begin->ports[i];
        const PortTotals& to = now.ports[i];
        std::uint64_t dropped = 0;
        const auto add_drops = [&](std::string_view reason, std::uint64_t frames) {
            if (frames > 0) {
                dropped += frames;
                drops.push_back({{"port", names[i]},
                                 {"reason", reason},
                                 {"dropped_per_second", per_second(frames, ms)}});
            }
        };
        for (std::size_t reason = 0; reason < routing::kDropCount; ++reason) {
            add_drops(routing::kDropNames[reason], to.drops[reason] - from.drops[reason]);
        }
        add_drops("tx_stuck", to.stuck >= from.stuck ? to.stuck - from.stuck : to.stuck);
        const std::uint64_t missed = to.missed >= from.missed ? to.missed - from.missed : to.missed;
        ports.push_back(
            {{"port", names[i]},
             {"received_per_second", per_second(to.received - from.received, ms)},
             {"transmitted_per_second", per_second(to.transmitted - from.transmitted, ms)},
             {"dropped_per_second", per_second(dropped, ms)},
             {"missed_per_second", per_second(missed, ms)},
             {"rx_bits_per_second", per_second((to.received_bytes - from.received_bytes) * 8, ms)},
             {"tx_bits_per_second",
              per_second((to.transmitted_bytes - from.transmitted_bytes) * 8, ms)}});
    }
    return {{"interval_ms", ms},
            {"ports", std::move(ports)},
            {"drops", std::move(drops)},
            {"workers", worker_rates(*begin, now)}};
}

}  // namespace posthaste::controlplane
