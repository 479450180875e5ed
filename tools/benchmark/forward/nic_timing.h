// SPDX-License-Identifier: BSD-3-Clause
// The arithmetic of the modelled NIC: its clock, its arrivals and its latency percentiles. Times
// are nanoseconds since the start of a trial. Needs no EAL.
#pragma once

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <vector>

#include "dataplane/burst/burst.h"
#include "routing/base/mix.h"
#include "tools/benchmark/forward/nic_trial.h"

namespace posthaste::tools {

// Adds up the time that the worker spends between its calls to the NIC.
class ModelClock {
  public:
    explicit ModelClock(const NicTrial& trial) noexcept
        : full_burst_ns_(trial.frame_ns * dataplane::kBurstMax),
          pause_ns_(trial.pause_ns),
          is_flood_(trial.is_flood) {}

    // A longer step is taken for an interruption by the kernel or the hypervisor.
    [[nodiscard]] double step_ns_max() const noexcept { return std::max(4 * full_burst_ns_, 10e3); }

    // An interrupted step counts as one full burst. `backlog`: the frames that the worker has read
    // ahead. It may classify or shed them all in one step, so each of them raises the limit.
    void advance(double step_ns, std::uint64_t backlog = 0) noexcept {
        const double limit =
            step_ns_max() + full_burst_ns_ * static_cast<double>(backlog) / dataplane::kBurstMax;
        const double counted = !is_flood_ && step_ns > limit ? full_burst_ns_ : step_ns;
        interrupted_ns_ += step_ns - counted;
        now_ += counted;
        if (now_ >= next_pause_) {
            now_ += pause_ns_;
            next_pause_ += kPausePeriodNs;
        }
    }

    [[nodiscard]] double now() const noexcept { return now_; }

    [[nodiscard]] double interrupted_ns() const noexcept { return interrupted_ns_; }

  private:
    double full_burst_ns_;
    double pause_ns_;
    bool is_flood_;
    double now_ = 0;
    double next_pause_ = kPausePeriodNs / 2;
    double interrupted_ns_ = 0;
};

// The arrival times of the frames in a receive ring with tail drop. Arrivals are Poisson, except
// in a flood.
class ArrivalRing {
  public:
    // `capacity`: a power of two.
    ArrivalRing(unsigned capacity, const NicTrial& trial)
        : arrivals_(capacity),
          mean_gap_ns_(1e3 / trial.load),
          end_(trial.length_ns),
          is_flood_(trial.is_flood),
          random_(routing::mix(trial.seed)) {
        draw_next();
    }

    // Adds the frames that have arrived by `now`, and returns the number of frames in the ring.
    unsigned advance(double now) noexcept {
        for (; next_ <= std::min(now, end_); draw_next()) {
            if (tail_ - head_ == arrivals_.size()) {
                ++missed_;
            } else {
                arrivals_[tail_++ & (arrivals_.size() - 1)] = next_;
            }
        }
        return static_cast<unsigned>(tail_ - head_);
    }

    // Removes the oldest frame, and returns its arrival time.
    double take() noexcept { return arrivals_[head_++ & (arrivals_.size() - 1)]; }

    // Whether the ring is empty and no more frames will arrive.
    [[nodiscard]] bool is_finished() const noexcept { return next_ > end_ && head_ == tail_; }

    [[nodiscard]] std::uint64_t offered() const noexcept { return tail_ + missed_; }

    [[nodiscard]] std::uint64_t missed() const noexcept { return missed_; }

  private:
    void draw_next() noexcept {
        if (is_flood_) {
            next_ += mean_gap_ns_;
            return;
        }
        random_ += routing::kMixStep;
        const double uniform = static_cast<double>((routing::mix(random_) >> 11) + 1) * 0x1p-53;
        next_ -= mean_gap_ns_ * std::log(uniform);
    }

    std::vector<double> arrivals_;
    double mean_gap_ns_;
    double end_;
    bool is_flood_;
    std::uint64_t random_;
    double next_ = 0;
    std::uint64_t head_ = 0;
    std::uint64_t tail_ = 0;
    std::uint64_t missed_ = 0;
};

// Accurate to 1%. A list of all samples would evict the worker's tables from the CPU caches.
class LatencyHistogram {
  public:
    void add(std::uint32_t ns) noexcept {
        ++buckets_[std::bit_cast<std::uint32_t>(static_cast<float>(ns)) >> kShift];
        ++count_;
    }

    [[nodiscard]] std::uint64_t count() const noexcept { return count_; }

    // `share`: below 1. Returns 0 without samples.
    [[nodiscard]] double quantile_ns(double share) const noexcept {
        double seen = 0;
        for (std::uint32_t bucket = 0; bucket < buckets_.size(); ++bucket) {
            seen += buckets_[bucket];
            if (seen > share * static_cast<double>(count_)) {
                return std::bit_cast<float>(bucket << kShift | 1U << (kShift - 1));
            }
        }
        return 0;
    }

  private:
    static constexpr unsigned kShift = 17;  // keeps a float's exponent and six mantissa bits

    std::vector<std::uint32_t> buckets_ = std::vector<std::uint32_t>(1U << (31 - kShift));
    std::uint64_t count_ = 0;
};

}  // namespace posthaste::tools
