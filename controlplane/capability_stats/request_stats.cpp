// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/capability_stats/request_stats.h"

#include <algorithm>
#include <cmath>

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kStatsPeriodMs = 30'000;
constexpr std::uint64_t kFirstReportCoversMs = 3'000;

Json quotient_or_null(double dividend, double divisor) {
    return divisor > 0 ? Json(std::round(10 * dividend / divisor) / 10) : Json(nullptr);
}

}  // namespace

void RequestStats::add(const RequestCounts& counts, std::uint64_t now_ms) {
    for (std::size_t bucket = 0; bucket < counts.by_duration.size(); ++bucket) {
        totals_.by_duration[bucket] += counts.by_duration[bucket];
    }
    totals_.failed += counts.failed;
    totals_.seconds += counts.seconds;
    totals_.expired += counts.expired;
    totals_.cancelled += counts.cancelled;
    totals_.rejected += counts.rejected;

    first_report_ms_ = std::min(first_report_ms_, now_ms);
    const std::uint64_t number = now_ms / kStatsPeriodMs;
    Period& period = periods_[number % 2];
    if (period.number != number) {
        period = {.number = number};
    }
    period.completed += static_cast<double>(counts.completed());
    period.failed += static_cast<double>(counts.failed);
    period.seconds += counts.seconds;
}

Json RequestStats::duration_histogram() const {
    Json buckets = Json::array();
    std::uint64_t count = 0;
    for (std::size_t bucket = 0; bucket < kDurationBoundsSeconds.size(); ++bucket) {
        count += totals_.by_duration[bucket];
        buckets.push_back(Json::array({kDurationBoundsSeconds[bucket], count}));
    }
    return {
        {"buckets", std::move(buckets)}, {"count", totals_.completed()}, {"sum", totals_.seconds}};
}

void RequestStats::add_columns(const RequestStats* stats, std::uint64_t now_ms, Json& row) {
    static const RequestStats kNoStats;
    const RequestStats& shown = stats != nullptr ? *stats : kNoStats;
    Period recent;
    for (const Period& period : shown.periods_) {
        if (period.number + 1 >= now_ms / kStatsPeriodMs) {
            recent.completed += period.completed;
            recent.failed += period.failed;
            recent.seconds += period.seconds;
        }
    }
    const std::uint64_t window_ms =
        std::min(kStatsPeriodMs + now_ms % kStatsPeriodMs,
                 now_ms - std::min(now_ms, shown.first_report_ms_) + kFirstReportCoversMs);
    const auto put = [&](const char* key, Json value) {
        row[key] = stats != nullptr ? std::move(value) : Json(nullptr);
    };
    put("queued", shown.gauges.queued);
    put("running", shown.gauges.running);
    put("completed", shown.totals_.completed());
    put("failed", shown.totals_.failed);
    put("expired", shown.totals_.expired);
    put("cancelled", shown.totals_.cancelled);
    put("rejected", shown.totals_.rejected);
    put("requests_per_second",
        quotient_or_null(1'000 * recent.completed, static_cast<double>(window_ms)));
    put("failed_percent", quotient_or_null(100 * recent.failed, recent.completed));
    put("duration_ms_mean", quotient_or_null(1'000 * recent.seconds, recent.completed));
}

}  // namespace posthaste::controlplane
