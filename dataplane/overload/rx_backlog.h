// SPDX-License-Identifier: BSD-3-Clause
// RxBacklog: the frames that wait at one receive queue, and which of them must be shed.
//
// Frames wait in the ring while its driver reports that it has room. Most drivers cannot report
// that, and a full burst does not show how full the ring is. So a worker also counts frames itself:
// when a queue has not been empty for a while, it reads ahead into this FIFO until the queue is
// empty. The ring then stays nearly empty, so that no frame of a higher priority is lost in it.
//
// Frames beyond a limit, which depends on their class and the OverloadState, are the surplus, which
// is shed. A burst that fits the ring loses nothing, and is not even classified. Spared (exempt)
// frames do not count. Frames beyond the size of the ring wait in the ring.
//
// One lcore owns it. Memory is allocated in the constructor only.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/overload/overload_state.h"
#include "dataplane/overload/shed_class.h"

namespace posthaste::dataplane {

class alignas(64) RxBacklog {
  public:
    // `ring_frames`: capacity of the receive queue; 0 disables reading ahead. `turn_frames`: as for
    // OverloadState.
    RxBacklog(std::uint32_t ring_frames, std::uint32_t turn_frames, bool has_descriptor_status);

    // Whether the next burst must come from this backlog instead of the receive queue.
    [[nodiscard]] bool is_in_use() const noexcept { return since_empty_ > look_after_; }

    // Call it after each poll of the queue itself.
    void note_poll(unsigned frames, std::uint16_t ethdev, std::uint16_t queue) noexcept {
        since_empty_ = frames == 0 ? 0 : since_empty_ + frames;
        if (is_in_use() && ring_has_room(ethdev, queue)) {
            since_empty_ = 0;
        }
    }

    [[nodiscard]] std::uint32_t size() const noexcept { return tail_ - head_; }

    // Moves frames from the receive queue to the backlog, until the queue is empty or has room, or
    // the backlog is a whole burst over its limit. The memory plan reserves no mbufs for the
    // backlog, since most drivers leave some of their mbufs unused. So while `pool_is_short`, the
    // backlog is filled only to one burst.
    void read_ahead(std::uint16_t ethdev, std::uint16_t queue, bool pool_is_short) noexcept;

    // Takes the oldest frames, at most kBurstMax. They are valid until the next read_ahead().
    [[nodiscard]] std::span<rte_mbuf* const> take_oldest(unsigned most) noexcept;

    struct Surplus {
        unsigned count = 0;        // frames taken; 0: no surplus, or none may be shed
        bool has_highest = false;  // some of them are in the highest class seen recently
    };

    // Removes surplus messages into `taken`, lowest class and newest first. The highest class seen
    // recently is taken only if `with_highest` is set, and only under sustained overload.
    [[nodiscard]] Surplus take_surplus(std::span<rte_mbuf*, kBurstMax> taken,
                                       bool with_highest,
                                       const SenderCaps& caps,
                                       std::uint32_t now_ms) noexcept;

  private:
    using ByClass = std::array<std::uint32_t, static_cast<std::size_t>(ShedClass::spared) + 1>;

    // Index at which the arrays start to fill. It is not 0, because marks_ is read in blocks of
    // kBurstMax that may begin before the oldest frame.
    static constexpr std::uint32_t kFront = kBurstMax;

    [[nodiscard]] bool is_overloaded() const noexcept { return state_.is_overloaded(); }

    [[nodiscard]] bool ring_has_room(std::uint16_t ethdev, std::uint16_t queue) const noexcept;
    [[nodiscard]] bool may_leave_in_ring() const noexcept;

    // Backlog size at which, if the ring has no room, the ring alone would have overflowed.
    [[nodiscard]] std::uint32_t overflow_size() const noexcept {
        return ring_ - watched_offset_ + 2 * kBurstMax;
    }

    // Backlog size in frames above which shedding starts: in general, and for the ShedClass `of`.
    [[nodiscard]] std::uint32_t limit() const noexcept;
    [[nodiscard]] std::uint32_t limit_for(std::size_t of) const noexcept;
    void classify(const SenderCaps& caps, std::uint32_t now_ms) noexcept;
    void take_newest(ByClass quota, unsigned count, rte_mbuf** taken) noexcept;

    // Number of spared frames among the classified ones.
    [[nodiscard]] std::uint32_t spared() const noexcept {
        return of_class_[static_cast<std::size_t>(ShedClass::spared)];
    }

    std::uint32_t ring_;            // capacity of the receive ring, in frames
    std::uint16_t watched_offset_;  // the ring has room while this descriptor is free; 0: unknown
    std::uint64_t look_after_;  // reading ahead starts after this many frames without an empty poll
    std::uint64_t since_empty_ = 0;
    OverloadState state_;
    // Lower-priority frames shed, less frames forwarded. While this is high, frames of the highest
    // priority pile up in the backlog only because the queue is read quickly, so they are not shed.
    std::uint32_t lower_shed_ = 0;
    std::uint32_t slots_;
    unsigned full_poll_ = 0;      // a poll with fewer frames has emptied the queue
    bool is_ring_empty_ = false;  // as of the last read_ahead()
    std::uint32_t head_ = kFront;
    std::uint32_t classified_ = kFront;  // frames from head_ up to here have a class
    std::uint32_t tail_ = kFront;
    ByClass of_class_{};  // queued frames per class; `kept` is not counted
    ByClass arrivals_{};  // scaled moving average of arrivals per class
    ShedClassifier classifier_;
    std::unique_ptr<rte_mbuf*[]> frames_;
    std::unique_ptr<ShedMark[]> marks_;
    std::unique_ptr<LaneMask[]> chosen_;  // take_newest() scratch: per block, newest first
};

}  // namespace posthaste::dataplane
