// SPDX-License-Identifier: BSD-3-Clause
// LinkSpeed: decides whether the path to a host is fast enough for generous padding. Padding gives
// datagrams the equal length that a GSO batch needs, so it saves system calls but costs bandwidth.
//
// High throughput proves a fast path, but is reachable only with padding, so a busy sender tries
// padding twice a second. A nearby peer (on loopback or a LAN) gets padding at any throughput,
// unless data stays queued in the socket's send buffer.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class LinkSpeed {
  public:
    [[nodiscard]] bool allows_padding(std::uint64_t now_ms, bool is_nearby = false) const noexcept {
        return now_ms < pads_until_ms_ || (is_nearby && now_ms >= congested_until_ms_);
    }

    // Call before sending `bytes`. `unsent()` must return the bytes queued in the send buffer.
    template <typename Unsent>
    void count(std::uint32_t bytes, std::uint64_t now_ms, const Unsent& unsent) noexcept {
        unsampled_ += bytes;
        if (unsampled_ >= kSampleBytes) {
            unsampled_ = 0;
            queued_samples_ = unsent() < kQueueBytes ? 0 : queued_samples_ + 1;
            if (queued_samples_ >= kStandingSamples) {
                congested_until_ms_ = now_ms + kCongestedMs;
            }
        }
        if (now_ms >= period_ends_ms_) {
            period_ends_ms_ = now_ms + kPeriodMs;
            sent_ = 0;
        }
        sent_ += bytes;
        if (sent_ >= kFastBytes && unsent() < kQueueBytes) {
            pads_until_ms_ = now_ms + kFastForMs;
            trial_at_ms_ = period_ends_ms_ = 0;
        } else if (sent_ >= kBusyBytes && now_ms >= std::max(trial_at_ms_, pads_until_ms_) &&
                   unsent() < kQueueBytes) {
            pads_until_ms_ = now_ms + kTrialMs;
            trial_at_ms_ = now_ms + kBetweenTrialsMs;
        }
    }

  private:
    static constexpr std::uint64_t kPeriodMs = 10;  // period over which throughput is measured
    // Padding is tried once this many bytes are sent within kPeriodMs: 250 Mbit/s.
    static constexpr std::uint64_t kBusyBytes = 312'500;
    // This many bytes within kPeriodMs prove the path fast enough for padding: 1.5 Gbit/s.
    static constexpr std::uint64_t kFastBytes = 1'875'000;
    // With this many bytes in the send buffer, the path is not keeping up.
    static constexpr std::uint32_t kQueueBytes = 32 << 10;
    static constexpr std::uint64_t kFastForMs = 50;  // how long padding lasts on a fast path
    static constexpr std::uint64_t kTrialMs = 20;    // how long a trial of padding lasts
    static constexpr std::uint64_t kBetweenTrialsMs = 500;
    // The send buffer is sampled each time this many bytes have been sent.
    static constexpr std::uint32_t kSampleBytes = 128 << 10;
    // The path is congested if this many consecutive samples find at least kQueueBytes in the send
    // buffer. Fewer such samples are just a burst.
    static constexpr std::uint32_t kStandingSamples = 4;
    // For this long after congestion, being on loopback or a LAN does not earn a peer padding.
    static constexpr std::uint64_t kCongestedMs = 3'000;

    std::uint64_t sent_ = 0;
    std::uint64_t period_ends_ms_ = 0;
    std::uint64_t pads_until_ms_ = 0;
    std::uint64_t trial_at_ms_ = 0;
    std::uint64_t congested_until_ms_ = 0;
    std::uint32_t unsampled_ = 0;  // bytes sent since the send buffer was last sampled
    std::uint32_t queued_samples_ = 0;
};

}  // namespace posthaste::dataplane
