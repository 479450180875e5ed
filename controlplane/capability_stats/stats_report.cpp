// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/capability_stats/stats_report.h"

#include <utility>

#include "routing/base/big_endian.h"
#include "routing/frame/message.h"

namespace posthaste::controlplane {

namespace {

std::optional<OfferReport> parse_offer_report(std::span<const std::uint8_t> value) {
    constexpr std::size_t kTextAt = 53;
    if (value.size() <= kTextAt ||
        value[0] > static_cast<std::uint8_t>(routing::OfferKind::regex)) {
        return std::nullopt;
    }
    std::size_t at = 1;
    const auto next_u32 = [&]() -> std::uint64_t {
        return routing::read_u32(value, std::exchange(at, at + sizeof(std::uint32_t)));
    };
    OfferReport report;
    report.offer.kind = static_cast<routing::OfferKind>(value[0]);
    report.offer.text.assign(value.begin() + kTextAt, value.end());
    report.gauges.queued = next_u32();
    report.gauges.running = next_u32();
    report.counts.failed = next_u32();
    const std::uint64_t high_us = next_u32() << 32;
    report.counts.seconds = static_cast<double>(high_us | next_u32()) / 1e6;
    for (std::uint64_t& count : report.counts.by_duration) {
        count = next_u32();
    }
    if (report.counts.failed > report.counts.completed()) {
        return std::nullopt;
    }
    return report;
}

}  // namespace

std::optional<StatsReport> parse_stats_report(std::span<const std::uint8_t> payload) {
    routing::TlvReader tlvs(payload);
    if (!tlvs.next() || tlvs.type() != kTlvStatsToken ||
        tlvs.value().size() != sizeof(std::uint32_t)) {
        return std::nullopt;
    }
    StatsReport report{.token = routing::read_u32(tlvs.value())};
    while (tlvs.next()) {
        if (tlvs.type() == kTlvAbandonedRequests) {
            if (report.offers.empty() || tlvs.value().size() < 3 * sizeof(std::uint32_t)) {
                return std::nullopt;
            }
            report.offers.back().counts.expired = routing::read_u32(tlvs.value());
            report.offers.back().counts.cancelled = routing::read_u32(tlvs.value(), 4);
            report.offers.back().counts.rejected = routing::read_u32(tlvs.value(), 8);
        }
        if (tlvs.type() != kTlvOfferStats) {
            continue;
        }
        auto offer = parse_offer_report(tlvs.value());
        if (!offer || report.offers.size() == StatsReport::kOffersMax) {
            return std::nullopt;
        }
        report.offers.push_back(std::move(*offer));
    }
    return tlvs.ok() ? std::optional(std::move(report)) : std::nullopt;
}

bool SeenReports::insert(std::uint64_t sequence) noexcept {
    constexpr std::uint64_t kWindow = 64;
    if (sequence > highest_) {
        seen_ = sequence - highest_ < kWindow ? seen_ << (sequence - highest_) : 0;
        highest_ = sequence;
    }
    if (highest_ - sequence >= kWindow) {
        return false;
    }
    const std::uint64_t bit = std::uint64_t{1} << (highest_ - sequence);
    return (std::exchange(seen_, seen_ | bit) & bit) == 0;
}

}  // namespace posthaste::controlplane
