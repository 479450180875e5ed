// SPDX-License-Identifier: BSD-3-Clause
// AnnouncementTimer: when a port announces its addresses. Time is a number here.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>

namespace posthaste::controlplane {

class AnnouncementTimer {
  public:
    static constexpr std::uint32_t kRepeatMs = 2'000;  // RFC 5227
    static constexpr std::uint32_t kFirstPauseMs = 125;
    static constexpr std::uint32_t kLastPauseMs = 16'000;

    // The port has just announced a new link or address. That is repeated once.
    void repeat(std::uint64_t now_ms) noexcept { repeat_at_ms_ = now_ms + kRepeatMs; }

    // Another member of a bond has become active. A switch may miss an announcement, or read older
    // frames from the other link after it. It then sends everything to the dead link, and a router
    // that receives nothing sends nothing that would correct it. So announcements begin at once and
    // go on with doubling pauses, for longer than the 30 s for which spanning tree blocks a link.
    void follow_failover(std::uint64_t now_ms) noexcept {
        failover_at_ms_ = now_ms;
        pause_ms_ = kFirstPauseMs;
    }

    void follow_link(bool up, std::uint64_t now_ms) noexcept {
        if (up) {
            repeat(now_ms);
        } else {
            *this = {};
        }
    }

    [[nodiscard]] std::optional<std::uint64_t> deadline_ms() const noexcept {
        const std::uint64_t at_ms = std::min(repeat_at_ms_, failover_at_ms_);
        return at_ms == kNever ? std::nullopt : std::optional(at_ms);
    }

    // True: announce now.
    [[nodiscard]] bool take_due(std::uint64_t now_ms) noexcept {
        const bool is_due = std::min(repeat_at_ms_, failover_at_ms_) <= now_ms;
        if (repeat_at_ms_ <= now_ms) {
            repeat_at_ms_ = kNever;
        }
        if (failover_at_ms_ <= now_ms) {
            failover_at_ms_ = pause_ms_ > kLastPauseMs ? kNever : now_ms + pause_ms_;
            pause_ms_ *= 2;
        }
        return is_due;
    }

  private:
    static constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();

    std::uint64_t repeat_at_ms_ = kNever;
    std::uint64_t failover_at_ms_ = kNever;
    std::uint32_t pause_ms_ = 0;  // after the announcement at failover_at_ms_
};

}  // namespace posthaste::controlplane
