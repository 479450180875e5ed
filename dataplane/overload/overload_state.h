// SPDX-License-Identifier: BSD-3-Clause
// OverloadState: whether a receive queue is under sustained overload, and how many of its frames
// may wait. It counts frames, not time. Owned by one lcore.
//
// Shedding requires classifying frames by priority, which slows a worker down. A backlog that is
// only capped would therefore persist after the excess load has ended. So under overload, the
// lowest priority is shed until the backlog is drained. The overload then ends, unless more frames
// are being shed than that slowdown explains.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dataplane/burst/lane_mask.h"

namespace posthaste::dataplane {

class OverloadState {
  public:
    // Let R be the receive ring's capacity in frames. A queue counts as overloaded after
    // kSustainedRings * R frames were forwarded while over R/2 were queued, or R frames while R
    // were queued. For comparison: at 90% load, a pause that filled the ring leaves a backlog that
    // is halved after 5 * R frames.
    static constexpr std::uint64_t kSustainedRings = 8;
    // Shedding may fail to drain the backlog: the lowest priority may be too rare, or the
    // ShedBudget used up. So a phase of stronger shedding (a flush) starts whenever this many times
    // the receive ring's capacity was forwarded while at most a third of the frames were shed.
    static constexpr std::uint64_t kRingsBetweenFlushes = 64;
    // Most frames that one flush (a phase of stronger shedding) drops, as a multiple of the receive
    // ring's capacity. Covers the backlog, a full ring, and new arrivals.
    static constexpr std::uint32_t kFlushedRingsMax = 4;

    // `turn_frames`: the most frames that a worker takes from the queue in one loop iteration.
    OverloadState(std::uint32_t ring_frames, std::uint32_t turn_frames) noexcept
        : ring_(ring_frames), turn_(turn_frames) {}

    [[nodiscard]] bool is_overloaded() const noexcept {
        return pressure_ > kSustainedRings * ring_;
    }

    // True once the share of shed frames has stayed above a third while twice the ring's capacity
    // was forwarded.
    [[nodiscard]] bool is_severe() const noexcept {
        return heavy_frames_ > std::uint64_t{2} * ring_;
    }

    // Whether an overload has just ended, and the backlog has not been empty since. If the backlog
    // grows in this state, the overload resumes at once.
    [[nodiscard]] bool may_resume() const noexcept { return resumable_frames_ != 0; }

    // A flush is a phase of stronger shedding that drains the backlog. It sheds priorities up to
    // the median of the arriving frames, regardless of the ShedBudget.
    [[nodiscard]] bool is_flushing() const noexcept { return to_flush_ != 0; }

    // Largest backlog, in frames, that counts as drained. It is one frame more than the worker
    // forwards per loop iteration, because an empty backlog would reset the overload state.
    [[nodiscard]] std::uint32_t drained_size() const noexcept {
        return std::min(ring_ / 2, turn_ + 1);
    }

    // Backlog limit in a severe overload. Frames in a long backlog leave the CPU's cache and TLB,
    // which can cost a quarter of the throughput. A backlog of this size costs little.
    [[nodiscard]] std::uint32_t short_size() const noexcept {
        return std::min(ring_ / 2, turn_ + 3 * kBurstMax);
    }

    void begin_overload() noexcept {
        pressure_ = kSustainedRings * ring_ + 1;
        resumable_frames_ = 0;
    }

    // The backlog's state before the forwarded frames are taken from it.
    struct Backlog {
        std::uint32_t waiting;  // queued frames, excluding ShedClass::spared ones
        bool is_full;           // all queued frames together would fill the receive ring
        bool is_ring_empty;
    };

    void note_forwarded(std::uint32_t frames, const Backlog& backlog) noexcept {
        resumable_frames_ -= std::min<std::uint64_t>(resumable_frames_, frames);
        if (is_overloaded()) {
            follow_overload(frames, backlog);
        } else if (may_resume() && backlog.waiting > turn_ + 2 * kBurstMax) {
            begin_overload();
        } else if (backlog.waiting > ring_ / 2) {
            pressure_ += frames * (backlog.is_full ? kSustainedRings : 1);
        }
    }

    void note_shed(std::uint32_t frames) noexcept {
        heavy_ = std::min(heavy_ + 2 * frames, 4 * kBurstMax);
        to_flush_ -= std::min(to_flush_, frames);
    }

    // Call when the backlog is empty, or holds mostly ShedClass::spared frames.
    void reset() noexcept { *this = OverloadState(ring_, turn_); }

  private:
    void follow_overload(std::uint32_t frames, const Backlog& backlog) noexcept {
        heavy_ -= std::min(heavy_, frames);
        heavy_frames_ = heavy_ != 0 ? heavy_frames_ + frames : 0;
        light_frames_ += heavy_ != 0 ? 0 : frames;
        if (backlog.waiting <= drained_size() && backlog.is_ring_empty &&
            (heavy_ == 0 || is_flushing())) {
            reset();
            resumable_frames_ = kSustainedRings * ring_;
        } else if (light_frames_ > kRingsBetweenFlushes * ring_) {
            light_frames_ = 0;
            to_flush_ = kFlushedRingsMax * ring_;
        }
    }

    std::uint32_t ring_;
    std::uint32_t turn_;
    // Frames forwarded while the backlog was long; see kSustainedRings for the weights.
    std::uint64_t pressure_ = 0;
    // Twice the frames shed, minus the frames forwarded. It stays above 0 while over a third of all
    // frames are shed.
    std::uint32_t heavy_ = 0;
    std::uint64_t heavy_frames_ = 0;  // frames forwarded since heavy_ was last 0
    // Frames forwarded with little shedding (heavy_ was 0) since to_flush_ was last set.
    std::uint32_t light_frames_ = 0;
    std::uint32_t to_flush_ = 0;
    std::uint64_t resumable_frames_ = 0;  // frames to forward until may_resume() ends
};

}  // namespace posthaste::dataplane
