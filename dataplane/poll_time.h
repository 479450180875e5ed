// SPDX-License-Identifier: BSD-3-Clause
// PollTime: decides how long an idle worker polls before it sleeps in IdleWait, and whether it
// yields meanwhile.
//
// Waking a thread takes about 50 us. When frames follow each other closely, as requests and replies
// do, the next one usually arrives sooner than that, so polling is faster. On a shared core, the
// agent that will send it may be waiting for that core, so the worker yields between polls. Times
// are TSC cycles. Owned by one worker.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::dataplane {

class PollTime {
  public:
    explicit PollTime(std::uint64_t cycles_per_ms, bool shares_core = false) noexcept
        : ms_(cycles_per_ms), shares_core_(shares_core) {}

    // Call after each iteration of the worker's loop that moved frames.
    void note_frames(std::uint64_t tsc) noexcept {
        const bool follows = tsc - last_tsc_ < ms_ / kSuccessionsPerMs;
        // With a shared core, also expect more after a pause if the frames before the pause were in
        // close succession: those probably ended with a reply, so this is the next request.
        expects_more_ = follows || (shares_core_ && followed_);
        followed_ = follows;
        last_tsc_ = tsc;
    }

    [[nodiscard]] bool is_over(std::uint64_t tsc) const noexcept {
        return !expects_more_ || tsc - last_tsc_ >= ms_ / kPollsPerMs || tsc < paused_until_;
    }

    [[nodiscard]] bool may_yield(std::uint64_t tsc) const noexcept {
        return shares_core_ && tsc >= paused_until_;
    }

    // Records the duration of a yield. A CPU-bound program keeps the core for its whole time slice,
    // and a frame wakes a sleeping worker but not one that has yielded. So after a long yield the
    // worker sleeps instead of yielding, for a period that grows if long yields recur.
    void note_yield(std::uint64_t from_tsc, std::uint64_t until_tsc) noexcept {
        if (until_tsc - from_tsc >= ms_) {
            const bool recurs = from_tsc - paused_until_ < kRecursMs * ms_;
            pause_ms_ = recurs ? std::min(4 * pause_ms_, kPauseMaxMs) : kPauseMinMs;
            paused_until_ = until_tsc + pause_ms_ * ms_;
        }
    }

  private:
    static constexpr std::uint64_t kPollsPerMs = 20;       // an idle worker polls for 50 us
    static constexpr std::uint64_t kSuccessionsPerMs = 5;  // frames within 200 us follow closely
    static constexpr std::uint64_t kPauseMinMs = 4, kPauseMaxMs = 256, kRecursMs = 20;

    std::uint64_t ms_;
    std::uint64_t last_tsc_ = 0;
    std::uint64_t paused_until_ = 0;
    std::uint64_t pause_ms_ = kPauseMinMs;
    bool shares_core_;
    bool followed_ = false;  // the last frames closely followed the previous ones
    bool expects_more_ = false;
};

}  // namespace posthaste::dataplane
