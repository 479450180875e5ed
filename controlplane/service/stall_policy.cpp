// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/service/stall_policy.h"

#include <algorithm>
#include <utility>

#include "routing/base/mix.h"

namespace posthaste::controlplane {

void QueueProgress::observe(const Totals& totals, bool spans_nics) noexcept {
    constexpr unsigned kLosslessSeconds = 3;  // longer than the time between two flushes
    const Totals before = std::exchange(last_, totals);
    const bool has_lost =
        totals.flushed != before.flushed || (spans_nics && totals.refused != before.refused);
    lossless_s_ = has_lost ? 0 : lossless_s_ + 1;
    failures_ += has_lost ? 1 : 0;
    if (spans_nics && !has_lost && totals.transmitted != before.transmitted) {
        failures_ = std::min(failures_, kFailuresToHang - 1);
    }
    if (spans_nics ? lossless_s_ >= kLosslessSeconds : totals.transmitted != before.transmitted) {
        clear();
    }
}

bool StallPolicy::observe(const Facts& facts) noexcept {
    ++now_s_;
    if (std::exchange(pause_frames_, facts.pause_frames) != facts.pause_frames) {
        reset_due_s_ = std::max(reset_due_s_, now_s_ + kPauseQuietSeconds + jitter(kJitterSeconds));
    }
    if (!facts.is_hung || now_s_ < settled_at_s_) {
        if (now_s_ >= hung_at_s_ + facts.recovery_s) {
            is_degraded_ = is_unrepaired_ = false;
            resets_ = hung_s_ = 0;
        }
        if (now_s_ >= hung_at_s_ + kBackoffMaxSeconds) {
            backoff_s_ = kBackoffMinSeconds;
        }
        return false;
    }
    hung_at_s_ = now_s_;
    if (!std::exchange(is_degraded_, true)) {
        // In a bond, a pause of 2.5 s can cause refusals in four samples, but not in a fifth.
        reset_due_s_ = std::max(
            {reset_due_s_, now_s_ + jitter(kJitterSeconds), now_s_ + (facts.nics > 1 ? 1 : 0)});
    }
    // Pause frames and the back-off can delay a reset for longer than agents should wait.
    const bool is_overdue = ++hung_s_ > kBackoffMinSeconds * facts.nics;
    // In the first second, messages are still moving to other fabric ports.
    is_unrepaired_ |= hung_s_ > 1 && (!facts.may_reset || resets_ >= facts.nics || is_overdue);
    if (!facts.may_reset || now_s_ < reset_due_s_) {
        return false;
    }
    ++resets_;
    settled_at_s_ = now_s_ + kSettleSeconds;
    reset_due_s_ = now_s_ + backoff_s_ + jitter(backoff_s_ / 2);
    backoff_s_ = std::min(2 * backoff_s_, kBackoffMaxSeconds);
    return true;
}

std::uint64_t StallPolicy::jitter(unsigned most) const noexcept {
    return routing::mix(seed_ + now_s_) % (most + 1);
}

}  // namespace posthaste::controlplane
