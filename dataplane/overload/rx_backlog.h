// SPDX-License-Identifier: BSD-3-Clause
// RxBacklog: a software FIFO behind one receive queue, which decides which frames must be shed.
//
// Frames wait in the NIC's receive ring while the driver reports that the ring has room. Most
// drivers cannot report that, and a full burst does not show how full the ring is. So a worker also
// counts frames itself: when a queue has not been empty for a while, it reads ahead into this FIFO
// until the queue is empty. The ring then stays nearly empty, so that no frame of a higher priority
// is lost in it.
//
// Frames beyond a limit (the surplus) are shed. The limit depends on their ShedClass and the
// OverloadState, and frames that are exempt from shedding (spared) do not count against it. A
// traffic burst that would fit the ring loses nothing, and is not even classified. The FIFO holds
// about as many frames as the ring; further frames wait in the ring.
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
    // `ring_frames`: capacity of the receive queue; 0 disables the backlog. `turn_frames`: the most
    // frames that a worker takes from the queue in one loop iteration.
    RxBacklog(std::uint32_t ring_frames, std::uint32_t turn_frames, bool has_descriptor_status);

    // Whether the next burst must come from this backlog instead of the receive queue.
    [[nodiscard]] bool is_in_use() const noexcept { return since_empty_ > look_after_; }

    // Call after each poll that reads the receive queue directly, bypassing this backlog.
    void note_poll(unsigned frames, std::uint16_t ethdev, std::uint16_t queue) noexcept {
        since_empty_ = frames == 0 ? 0 : since_empty_ + frames;
        if (is_in_use() && ring_has_room(ethdev, queue)) {
            since_empty_ = 0;
        }
    }

    [[nodiscard]] std::uint32_t size() const noexcept { return tail_ - head_; }

    // Moves frames from the receive queue to the backlog, until the queue is empty, the driver
    // reports room in it, or the backlog is a whole burst over its limit. The mbuf pool has no
    // extra mbufs for the backlog, since most drivers use fewer than are reserved for them. So
    // while the pool is low (`pool_is_short`), the backlog is filled only to one burst.
    void read_ahead(std::uint16_t ethdev, std::uint16_t queue, bool pool_is_short) noexcept;

    // Takes the oldest frames, at most kBurstMax. They are valid until the next read_ahead().
    [[nodiscard]] std::span<rte_mbuf* const> take_oldest(unsigned most) noexcept;

    struct Surplus {
        unsigned count = 0;        // frames removed; 0 if no surplus frame may be shed
        bool has_highest = false;  // some have the highest ShedClass that arrived recently
    };

    // Moves messages that exceed the backlog's limit to `taken`, lowest ShedClass and newest first.
    // Messages of the highest class that arrived recently are taken only under sustained overload,
    // and only if `with_highest` is set or OverloadState::is_flushing().
    [[nodiscard]] Surplus take_surplus(std::span<rte_mbuf*, kBurstMax> taken,
                                       bool with_highest,
                                       const SenderCaps& caps,
                                       std::uint32_t now_ms) noexcept;

  private:
    using ByClass = std::array<std::uint32_t, static_cast<std::size_t>(ShedClass::spared) + 1>;

    // Index of the first frame in an empty frames_ and marks_. It is not 0, because marks_ is read
    // in blocks of kBurstMax that may begin before the oldest frame.
    static constexpr std::uint32_t kFront = kBurstMax;

    [[nodiscard]] bool is_overloaded() const noexcept { return state_.is_overloaded(); }

    [[nodiscard]] bool ring_has_room(std::uint16_t ethdev, std::uint16_t queue) const noexcept;
    [[nodiscard]] bool may_leave_in_ring() const noexcept;

    // If the backlog has this many frames while ring_has_room() is false, the receive ring would
    // have overflowed without the backlog.
    [[nodiscard]] std::uint32_t overflow_size() const noexcept {
        return ring_ - watched_offset_ + 2 * kBurstMax;
    }

    // Backlog size in frames above which shedding starts: in general, and for the ShedClass `of`.
    [[nodiscard]] std::uint32_t limit() const noexcept;
    [[nodiscard]] std::uint32_t limit_for(std::size_t of) const noexcept;
    void classify(const SenderCaps& caps, std::uint32_t now_ms) noexcept;
    void take_newest(ByClass quota, unsigned count, rte_mbuf** taken) noexcept;

    // Number of ShedClass::spared frames in the backlog. They do not count against its limit.
    [[nodiscard]] std::uint32_t spared() const noexcept {
        return of_class_[static_cast<std::size_t>(ShedClass::spared)];
    }

    std::uint32_t ring_;  // capacity of the receive ring, in frames
    // Offset of an RX descriptor that is free while the ring has room; 0: the driver cannot tell,
    // or the ring is too small.
    std::uint16_t watched_offset_;
    // The backlog comes into use after this many frames without an empty poll.
    std::uint64_t look_after_;
    std::uint64_t since_empty_ = 0;
    OverloadState state_;
    // Lower-priority frames shed, minus all frames forwarded. While this is at least half the
    // ring's capacity, frames of the highest priority are not shed: they pile up in the backlog
    // only because shedding the others makes the worker read the queue faster.
    std::uint32_t lower_shed_ = 0;
    std::uint32_t slots_;
    // A poll that returns fewer frames than this is taken to have emptied the receive ring.
    unsigned full_poll_ = 0;
    bool is_ring_empty_ = false;  // as of the last read_ahead()
    std::uint32_t head_ = kFront;
    std::uint32_t classified_ = kFront;  // frames from head_ up to here have a class
    std::uint32_t tail_ = kFront;
    ByClass of_class_{};  // queued frames per ShedClass, except ShedClass::kept
    ByClass arrivals_{};  // moving average of frames per burst and ShedClass, scaled up
    ShedClassifier classifier_;
    std::unique_ptr<rte_mbuf*[]> frames_;
    std::unique_ptr<ShedMark[]> marks_;
    // Scratch for take_newest(): the frames to shed in each block of kBurstMax, newest block first.
    std::unique_ptr<LaneMask[]> chosen_;
};

}  // namespace posthaste::dataplane
