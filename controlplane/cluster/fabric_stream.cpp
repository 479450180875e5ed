// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/fabric_stream.h"

#include <algorithm>
#include <utility>

#include "routing/base/check.h"

namespace posthaste::controlplane {

void FabricStream::write(std::span<const std::uint8_t> bytes) {
    CHECK(bytes.size() <= room());
    unacked_.insert(unacked_.end(), bytes.begin(), bytes.end());
}

std::uint64_t FabricStream::timeout_ms() const noexcept {
    return 2 * rtt_ms_ + (std::uint64_t{20} << std::min(timeouts_, 4U));
}

std::optional<FabricSegment> FabricStream::next(std::uint64_t now_ms) {
    if (in_flight_ > 0 && now_ms >= timer_started_ms_ + timeout_ms()) {
        in_flight_ = 0;
        window_ = 2 * kSegmentBytes;
        if (++timeouts_ >= 3 && unacked_.size() > kSmallSegmentBytes) {
            segment_bytes_ = kSmallSegmentBytes;  // the path may have a small MTU
        }
    }
    const std::size_t count =
        in_flight_ < window_ ? std::min(unacked_.size() - in_flight_, segment_bytes_) : 0;
    if (!std::exchange(owes_ack_, false) && count == 0) {
        return std::nullopt;
    }
    if (in_flight_ == 0) {
        timer_started_ms_ = now_ms;
    }
    const auto data = std::span(unacked_).subspan(in_flight_, count);
    const std::uint64_t offset = acked_ + in_flight_;
    in_flight_ += count;
    return FabricSegment{.offset = offset,
                         .acknowledged = received_,
                         .sent_ms = static_cast<std::uint32_t>(now_ms),
                         .echoed_ms = echo_ms_,
                         .data = std::vector<std::uint8_t>(data.begin(), data.end())};
}

void FabricStream::take_ack(const FabricSegment& segment, std::uint64_t now_ms) {
    if (segment.acknowledged <= acked_ || segment.acknowledged > acked_ + unacked_.size()) {
        return;
    }
    const std::size_t count = segment.acknowledged - acked_;
    unacked_.erase(unacked_.begin(), unacked_.begin() + static_cast<std::ptrdiff_t>(count));
    acked_ += count;
    in_flight_ -= std::min(in_flight_, count);
    window_ = std::min(window_ + count, kWindowBytes);
    const std::uint32_t sample_ms = static_cast<std::uint32_t>(now_ms) - segment.echoed_ms;
    rtt_ms_ = (3 * rtt_ms_ + std::min(sample_ms, 1'000U)) / 4;
    timeouts_ = 0;
    timer_started_ms_ = now_ms;
}

std::vector<std::uint8_t> FabricStream::receive(FabricSegment segment, std::uint64_t now_ms) {
    take_ack(segment, now_ms);
    std::vector<std::uint8_t> ordered;
    if (segment.data.empty() || segment.data.size() > kSegmentBytes ||
        segment.offset >= received_ + kWindowBytes) {
        return ordered;
    }
    owes_ack_ = true;
    echo_ms_ = segment.sent_ms;
    if (segment.offset <= received_ || early_.size() < kEarlyMax) {
        early_[segment.offset] = std::move(segment.data);
    }
    for (auto at = early_.begin(); at != early_.end() && at->first <= received_;
         at = early_.erase(at)) {
        const std::span<const std::uint8_t> data(at->second);
        const auto fresh = data.subspan(std::min<std::size_t>(received_ - at->first, data.size()));
        ordered.insert(ordered.end(), fresh.begin(), fresh.end());
        received_ += fresh.size();
    }
    return ordered;
}

}  // namespace posthaste::controlplane
