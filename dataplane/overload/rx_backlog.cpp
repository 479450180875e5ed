// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/rx_backlog.h"

#include <rte_ethdev.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <limits>
#include <numeric>

#include "dataplane/stages/receive.h"

namespace posthaste::dataplane {

namespace {

constexpr std::array kCountedClasses = {
    ShedClass::low, ShedClass::normal, ShedClass::high, ShedClass::spared};
constexpr auto kClassesToShed = static_cast<std::size_t>(ShedClass::kept);

constexpr std::uint32_t kArrivalBursts = 16;  // length of the moving average arrivals_, in bursts

// Calls visit(index) for each set bit of `lanes`, using TZCNT: the compiler's BSF takes several
// cycles on AMD's Zen 1 to 3. CPUs without TZCNT run this encoding as BSF.
template <typename Visit>
void visit_lanes_by_tzcnt(LaneMask lanes, Visit visit) noexcept {
    for (std::uint64_t bits = lanes.bits(); bits != 0; bits &= bits - 1) {
        std::uint64_t lane = bits;
        asm("tzcnt %0, %0" : "+r"(lane) : : "cc");
        visit(lane);
    }
}

// Returns the `most` highest set bits of `lanes`, using a branch-free binary search.
LaneMask last_lanes(LaneMask lanes, unsigned most) noexcept {
    if (lanes.count() <= most) {
        return lanes;
    }
    unsigned last_left_out = 0;
    for (unsigned step = kBurstMax / 2; step > 0; step /= 2) {
        const bool too_many = LaneMask(lanes.bits() >> (last_left_out + step)).count() > most;
        last_left_out += step * static_cast<unsigned>(too_many);
    }
    return lanes - LaneMask::first(last_left_out + 1);
}

// Returns the offset of the RX descriptor whose status is polled to see whether the receive ring
// has room; 0 if the ring is too small. The offset keeps a margin from the ring's end: a driver may
// delay refilling up to two bursts of descriptors, and reports the descriptor before them as free
// even in a full ring.
std::uint16_t watched_offset_in(std::uint32_t ring_frames) noexcept {
    const std::uint32_t margin = std::max(ring_frames / 4, 4 * kBurstMax);
    return ring_frames < 2 * margin ? 0 : static_cast<std::uint16_t>(ring_frames - margin);
}

}  // namespace

// frames_ and marks_ hold twice the largest backlog, so that their contents rarely need to be moved
// back to the start of the arrays.
RxBacklog::RxBacklog(std::uint32_t ring_frames,
                     std::uint32_t turn_frames,
                     bool has_descriptor_status)
    : ring_(ring_frames),
      watched_offset_(has_descriptor_status ? watched_offset_in(ring_frames) : 0),
      look_after_(ring_frames == 0       ? std::numeric_limits<std::uint64_t>::max()
                  : watched_offset_ != 0 ? kBurstMax - 1
                                         : ring_frames / 4),
      state_(ring_frames, turn_frames),
      slots_(kFront + 2 * (ring_ + 2 * kBurstMax)),
      classifier_(ring_frames),
      frames_(std::make_unique<rte_mbuf*[]>(slots_)),
      marks_(std::make_unique<ShedMark[]>(slots_ + kBurstMax)),
      chosen_(std::make_unique<LaneMask[]>(slots_ / kBurstMax)) {}

bool RxBacklog::ring_has_room(std::uint16_t ethdev, std::uint16_t queue) const noexcept {
    return watched_offset_ != 0 &&
           rte_eth_rx_descriptor_status(ethdev, queue, watched_offset_) == RTE_ETH_RX_DESC_AVAIL;
}

// Whether further frames may stay in the receive ring instead of being moved to the backlog. Under
// overload, shedding needs some frames in the backlog to choose from. The ring is kept empty in two
// cases: in a severe overload, so that it can absorb a pause of the worker; and just after an
// overload, if the traffic has mixed priorities.
bool RxBacklog::may_leave_in_ring() const noexcept {
    const std::uint32_t needed = kBurstMax + (is_overloaded() ? state_.drained_size() : 0);
    const bool is_mixed = classifier_.lowest() != classifier_.highest();
    return watched_offset_ != 0 && !state_.is_severe() && !(is_mixed && state_.may_resume()) &&
           size() >= needed;
}

std::uint32_t RxBacklog::limit() const noexcept {
    if (!is_overloaded()) {
        return ring_;
    }
    // Use a higher limit while a sender is exempt from shedding (spared). That sender's first
    // frames were classified before it became exempt, so they still count against the limit.
    if (spared() != 0) {
        return ring_ / 2;
    }
    if (state_.is_severe()) {
        return state_.short_size();
    }
    return watched_offset_ != 0 ? overflow_size() : ring_;
}

void RxBacklog::read_ahead(std::uint16_t ethdev, std::uint16_t queue, bool pool_is_short) noexcept {
    // Keep reading from the ring even if limit() has fallen below the backlog's size, so that
    // frames of a higher priority are still noticed. If such frames pile up beyond the limit, read
    // up to the ring's capacity, so that the ring does not overflow behind them.
    const std::uint32_t usual = limit() + spared();
    const bool is_piled_up =
        size() > usual + kBurstMax && classifier_.lowest() != classifier_.highest();
    const std::uint32_t wanted = is_piled_up ? ring_ : std::max(usual, size());
    const std::uint32_t most = pool_is_short ? 0 : std::min(wanted, ring_);
    is_ring_empty_ = false;
    while (size() < most + kBurstMax) {
        if (may_leave_in_ring()) {
            if (ring_has_room(ethdev, queue)) {
                return;
            }
            if (size() - spared() >= overflow_size()) {
                state_.begin_overload();
            }
        }
        if (tail_ + kBurstMax > slots_) {
            std::copy(&frames_[head_], frames_.get() + tail_, &frames_[kFront]);
            std::copy(&marks_[head_], &marks_[classified_], &marks_[kFront]);
            classified_ -= head_ - kFront;
            tail_ -= head_ - kFront;
            head_ = kFront;
        }
        const unsigned count = receive_frames(ethdev, queue, &frames_[tail_], kBurstMax);
        tail_ += count;
        // A poll with few frames also counts as having emptied the ring. In a flood no poll returns
        // 0, since a frame arrives during every poll.
        if (count == 0 || (count < full_poll_ && size() > std::min(most, state_.drained_size()))) {
            is_ring_empty_ = true;
            return;
        }
        full_poll_ = std::clamp(count, full_poll_, kBurstMax / 2);
    }
}

std::span<rte_mbuf* const> RxBacklog::take_oldest(unsigned most) noexcept {
    const std::span<rte_mbuf* const> oldest(frames_.get() + head_, std::min(most, size()));
    const auto end = static_cast<std::uint32_t>(head_ + oldest.size());
    state_.note_forwarded(end - head_,
                          {.waiting = size() - spared(),
                           .is_full = size() >= ring_,
                           .is_ring_empty = is_ring_empty_});
    const LaneMask marked = LaneMask::first(std::min(end, classified_) - head_);
    for (const ShedClass of : kCountedClasses) {
        of_class_[static_cast<std::size_t>(of)] -=
            (marked & lanes_marked(&marks_[head_], bit_of(of))).count();
    }
    lower_shed_ -= std::min(lower_shed_, end - head_);
    head_ = end;
    classified_ = std::max(classified_, end);
    if (size() == 0) {
        since_empty_ = lower_shed_ = 0;
        state_.reset();
        head_ = classified_ = tail_ = kFront;
        classifier_.restart();
    }
    return oldest;
}

void RxBacklog::classify(const SenderCaps& caps, std::uint32_t now_ms) noexcept {
    while (classified_ < tail_) {
        const unsigned count = std::min(tail_ - classified_, kBurstMax);
        ShedMark* const marks = &marks_[classified_];
        classifier_.classify({&frames_[classified_], count}, marks, caps, now_ms);
        for (const ShedClass of : kCountedClasses) {
            const auto at = static_cast<std::size_t>(of);
            const unsigned frames =
                (LaneMask::first(count) & lanes_marked(marks, bit_of(of))).count();
            of_class_[at] += frames;
            arrivals_[at] += frames * kArrivalBursts - arrivals_[at] / kArrivalBursts;
        }
        classified_ += count;
    }
}

std::uint32_t RxBacklog::limit_for(std::size_t of) const noexcept {
    if (!is_overloaded() || spared() != 0) {
        return limit();
    }
    const auto arrived_below = [this](std::size_t end) {
        return std::reduce(arrivals_.begin(), arrivals_.begin() + end);
    };
    if (of <= static_cast<std::size_t>(classifier_.lowest())) {
        return state_.drained_size();
    }
    if (2 * arrived_below(of) > arrived_below(kClassesToShed)) {
        return ring_;  // most arrivals have a lower class, so shedding those is enough
    }
    return state_.is_flushing() ? state_.drained_size() : limit();
}

RxBacklog::Surplus RxBacklog::take_surplus(std::span<rte_mbuf*, kBurstMax> taken,
                                           bool with_highest,
                                           const SenderCaps& caps,
                                           std::uint32_t now_ms) noexcept {
    if (size() <= ring_ && !is_overloaded() && spared() == 0) {
        return {};
    }
    classify(caps, now_ms);
    if (spared() != 0 && size() - spared() <= std::min(spared(), ring_ / 4)) {
        // Most queued frames are one sender's flow-controlled window, which is exempt from
        // shedding. That is no overload.
        state_.reset();
    }
    with_highest =
        (with_highest || state_.is_flushing()) && is_overloaded() && lower_shed_ < ring_ / 2;
    const auto highest = static_cast<std::size_t>(classifier_.highest());
    ByClass quota{};
    unsigned count = 0;
    for (std::size_t of = 0; of < kClassesToShed && (with_highest || of < highest); ++of) {
        const std::uint32_t waiting = size() - spared() - count;
        quota[of] = std::min(
            {of_class_[of], waiting - std::min(waiting, limit_for(of)), kBurstMax - count});
        of_class_[of] -= quota[of];
        count += quota[of];
    }
    if (count > 0) {
        take_newest(quota, count, taken.data());
        state_.note_shed(count);
    }
    lower_shed_ = std::min(lower_shed_ + count - quota[highest], ring_);
    return {.count = count, .has_highest = quota[highest] != 0};
}

// For each ShedClass c, moves the newest quota[c] frames to `taken`, `count` in all, and compacts
// the backlog. It uses bit masks for kBurstMax frames at a time, since the CPU could not predict a
// branch on one frame's class.
void RxBacklog::take_newest(ByClass quota, unsigned count, rte_mbuf** taken) noexcept {
    rte_mbuf** const frames = frames_.get();
    ShedMark* const marks = marks_.get();
    std::size_t from = tail_;
    std::size_t blocks = 0;
    for (unsigned found = 0; found < count; found += chosen_[blocks++].count()) {
        from -= kBurstMax;
        LaneMask chosen;
        for (std::size_t of = 0; of < kClassesToShed; ++of) {
            if (quota[of] != 0) {
                const LaneMask lanes = last_lanes(
                    lanes_marked(marks + from, bit_of(static_cast<ShedClass>(of))), quota[of]);
                quota[of] -= lanes.count();
                chosen |= lanes;
            }
        }
        chosen_[blocks] = chosen;
    }
    const unsigned first_gap = *chosen_[blocks - 1].begin();
    std::size_t to = from + first_gap;
    for (LaneMask moved = LaneMask::range(first_gap, kBurstMax); blocks > 0; from += kBurstMax) {
        const LaneMask chosen = chosen_[--blocks];
        visit_lanes_by_tzcnt(chosen, [&](std::size_t lane) { *taken++ = frames[from + lane]; });
        visit_lanes_by_tzcnt(moved - chosen, [&](std::size_t lane) {
            frames[to] = frames[from + lane];
            marks[to++] = marks[from + lane];
        });
        moved = LaneMask::first(kBurstMax);
    }
    classified_ = tail_ -= count;
}

}  // namespace posthaste::dataplane
