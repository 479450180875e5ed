// SPDX-License-Identifier: BSD-3-Clause
// Decides when a transmit queue counts as hung, and when its device is reset or avoided. Pure.
// Call both observe() functions once per second.
#pragma once

#include <cstdint>

namespace posthaste::controlplane {

class QueueProgress {
  public:
    struct Totals {
        std::uint64_t transmitted = 0;
        std::uint64_t flushed = 0;
        std::uint64_t refused = 0;
    };

    // `spans_nics`: the queue feeds several NICs, so it makes progress even if one of them hangs.
    void observe(const Totals& totals, bool spans_nics) noexcept;

    void clear() noexcept { failures_ = 0; }

    [[nodiscard]] bool is_suspect() const noexcept { return failures_ > 0; }

    [[nodiscard]] bool is_hung() const noexcept { return failures_ >= kFailuresToHang; }

  private:
    static constexpr unsigned kFailuresToHang = 4;  // a flush follows 1 s without progress

    Totals last_;
    unsigned failures_ = 0;
    unsigned lossless_s_ = 0;
};

class StallPolicy {
  public:
    static constexpr unsigned kPauseQuietSeconds = 4;  // the counters are read with a delay
    static constexpr unsigned kJitterSeconds = 4;
    static constexpr unsigned kSettleSeconds = 4;
    static constexpr unsigned kBackoffMinSeconds = 10;
    static constexpr unsigned kBackoffMaxSeconds = 600;

    struct Facts {
        bool is_hung = false;
        std::uint64_t pause_frames = 0;  // received in total
        bool may_reset = true;
        unsigned nics = 1;         // each is reset once before resets count as ineffective
        unsigned recovery_s = 10;  // without a hang, until the device counts as healthy
    };

    explicit StallPolicy(std::uint64_t seed) : seed_(seed) {}

    // True: reset the device now.
    [[nodiscard]] bool observe(const Facts& facts) noexcept;

    // A queue has hung, and the device has not yet proved healthy.
    [[nodiscard]] bool is_degraded() const noexcept { return is_degraded_; }

    // It is degraded, and resets are ineffective or not allowed.
    [[nodiscard]] bool is_unrepaired() const noexcept { return is_unrepaired_; }

  private:
    [[nodiscard]] std::uint64_t jitter(unsigned most) const noexcept;

    std::uint64_t seed_;
    std::uint64_t now_s_ = 0;
    std::uint64_t hung_at_s_ = 0;
    std::uint64_t reset_due_s_ = 0;
    std::uint64_t settled_at_s_ = 0;  // until then, observations may predate the last reset
    std::uint64_t pause_frames_ = 0;
    unsigned backoff_s_ = kBackoffMinSeconds;
    unsigned resets_ = 0;  // since the device became degraded, like `hung_s_`
    unsigned hung_s_ = 0;
    bool is_degraded_ = false;
    bool is_unrepaired_ = false;
};

}  // namespace posthaste::controlplane
