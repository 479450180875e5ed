// SPDX-License-Identifier: BSD-3-Clause
// The payload of a stats-report frame, which is untrusted input; see routing/wire-format.md. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "controlplane/capability_stats/request_stats.h"

namespace posthaste::controlplane {

// Empty in a register. In its ack and in reports: Registrar::stats_token().
inline constexpr std::uint8_t kTlvStatsToken = 56;
inline constexpr std::uint8_t kTlvOfferStats = 57;
inline constexpr std::uint8_t kTlvAbandonedRequests = 59;  // of the preceding offer

struct OfferReport {
    OfferKey offer{};
    RequestGauges gauges{};
    RequestCounts counts{};  // since the previous report
};

struct StatsReport {
    static constexpr std::size_t kOffersMax = 8;

    std::uint32_t token = 0;
    std::vector<OfferReport> offers{};
};

// nullopt: the payload is malformed. The texts of the offers are not validated.
[[nodiscard]] std::optional<StatsReport> parse_stats_report(std::span<const std::uint8_t> payload);

// The latest 64 sequence numbers of one sender. Older ones count as seen.
class SeenReports {
  public:
    // False: the number has been seen before.
    [[nodiscard]] bool insert(std::uint64_t sequence) noexcept;

  private:
    std::uint64_t highest_ = 0;
    std::uint64_t seen_ = 0;  // bit n stands for highest_ - n
};

}  // namespace posthaste::controlplane
