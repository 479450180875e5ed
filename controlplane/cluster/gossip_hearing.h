// SPDX-License-Identifier: BSD-3-Clause
// GossipHearing: up to which time this router has heard what other members sent. Pure.
//
// Members are judged by that time, so that they are not blamed for the load of this router:
// - Datagrams that wait in the socket have not been heard.
// - After a pause, a probe gets the time again that it had for asking other members.
// - While the socket loses datagrams, verdicts wait for the ping over TCP and for repetitions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace posthaste::controlplane {

class GossipHearing {
  public:
    static constexpr std::uint64_t kPauseMs = 50;  // turns are at most 10 ms apart
    static constexpr std::uint64_t kAfterPauseMs = 1'000;
    static constexpr std::uint64_t kLossMs = 2'000;

    explicit GossipHearing(std::uint64_t now_ms) : turned_ms_(now_ms) {}

    void note_turn(std::uint64_t now_ms) noexcept {
        const std::uint64_t passed_ms = now_ms - std::min(now_ms, turned_ms_);
        turned_ms_ = now_ms;
        if (passed_ms > kPauseMs && (passed_ms >= pause_ms_ || now_ms >= pause_until_ms_)) {
            pause_ms_ = passed_ms;
            pause_until_ms_ = now_ms + kAfterPauseMs;
        }
    }

    // `unread_ms`: how long the oldest unread datagram has waited. `lost`: datagrams that the
    // socket has lost since it was opened.
    [[nodiscard]] std::uint64_t heard_ms(std::uint64_t unread_ms, std::uint32_t lost) noexcept {
        if (std::exchange(lost_, lost) != lost) {
            loss_until_ms_ = turned_ms_ + kLossMs;
        }
        const std::uint64_t behind_ms = std::max({unread_ms,
                                                  turned_ms_ < pause_until_ms_ ? pause_ms_ : 0,
                                                  turned_ms_ < loss_until_ms_ ? kLossMs : 0});
        return turned_ms_ - std::min(turned_ms_, behind_ms);
    }

  private:
    std::uint64_t turned_ms_;
    std::uint64_t pause_ms_ = 0;  // the longest one of late
    std::uint64_t pause_until_ms_ = 0;
    std::uint32_t lost_ = 0;
    std::uint64_t loss_until_ms_ = 0;
};

}  // namespace posthaste::controlplane
