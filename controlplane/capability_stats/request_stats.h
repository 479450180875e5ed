// SPDX-License-Identifier: BSD-3-Clause
// RequestStats: the request figures of one capability, or of one of its replicas. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <numeric>
#include <string>

#include "controlplane/command/protocol.h"
#include "routing/capability/offer.h"

namespace posthaste::controlplane {

// Fixed by the wire format. A last bucket has all longer requests.
inline constexpr std::array kDurationBoundsSeconds{0.005, 0.025, 0.1, 0.5, 2.5, 10.0, 60.0};

struct OfferKey {
    routing::OfferKind kind = routing::OfferKind::name;
    std::string text{};

    friend auto operator<=>(const OfferKey&, const OfferKey&) = default;
};

struct RequestCounts {
    std::array<std::uint64_t, kDurationBoundsSeconds.size() + 1> by_duration{};
    std::uint64_t failed = 0;
    double seconds = 0;  // of all completed requests
    // Whether they were queued or running.
    std::uint64_t expired = 0;
    std::uint64_t cancelled = 0;
    std::uint64_t rejected = 0;  // by the provider's queue timeout

    [[nodiscard]] std::uint64_t completed() const noexcept {
        return std::accumulate(by_duration.begin(), by_duration.end(), std::uint64_t{0});
    }
};

struct RequestGauges {
    std::uint64_t queued = 0;
    std::uint64_t running = 0;

    [[nodiscard]] bool is_idle() const noexcept { return queued == 0 && running == 0; }
};

class RequestStats {
  public:
    RequestGauges gauges;

    void add(const RequestCounts& counts, std::uint64_t now_ms);

    [[nodiscard]] const RequestCounts& totals() const noexcept { return totals_; }

    // In the form of MetricType::histogram.
    [[nodiscard]] Json duration_histogram() const;

    // Adds queued, running, completed, failed, expired, cancelled and rejected, and for the last
    // 30 to 60 s requests_per_second, failed_percent and duration_ms_mean. Without `stats`, all
    // are null.
    static void add_columns(const RequestStats* stats, std::uint64_t now_ms, Json& row);

  private:
    struct Period {
        std::uint64_t number = 0;
        double completed = 0;
        double failed = 0;
        double seconds = 0;
    };

    RequestCounts totals_;
    std::array<Period, 2> periods_;  // by the lowest bit of their number
    std::uint64_t first_report_ms_ = UINT64_MAX;
};

}  // namespace posthaste::controlplane
