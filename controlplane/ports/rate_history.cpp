// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/rate_history.h"

#include <numeric>

namespace posthaste::controlplane {

void RateHistory::add(const RateSample& sample) {
    Sums& sums = recent_.emplace_back(Sums{.at_ms = sample.at_ms});
    for (const PortTotals& port : sample.ports) {
        sums.received += port.received;
        sums.transmitted += port.transmitted;
        sums.dropped = std::accumulate(port.drops.begin(), port.drops.end(), sums.dropped);
    }
    for (; recent_.front().at_ms + kRecentMs < sample.at_ms; recent_.pop_front()) {
        if (old_.empty() || recent_.front().at_ms >= old_.back().at_ms + kOldStepMs) {
            old_.push_back(recent_.front());
        }
    }
    while (!old_.empty() && old_.front().at_ms + kKeptMs < sample.at_ms) {
        old_.pop_front();
    }
}

Json RateHistory::rows(std::uint64_t now_ms) const {
    Json rows = Json::array();
    const Sums* from = nullptr;
    for (const std::deque<Sums>* const part : {&old_, &recent_}) {
        for (const Sums& to : *part) {
            if (from != nullptr) {
                const std::uint64_t ms = to.at_ms - from->at_ms;
                Json& row = rows.emplace_back();
                row["ago_ms"] = now_ms - to.at_ms;
                row["interval_ms"] = ms;
                row["received_per_second"] = per_second(to.received - from->received, ms);
                row["transmitted_per_second"] = per_second(to.transmitted - from->transmitted, ms);
                row["dropped_per_second"] = per_second(to.dropped - from->dropped, ms);
            }
            from = &to;
        }
    }
    return rows;
}

}  // namespace posthaste::controlplane
