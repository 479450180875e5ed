// SPDX-License-Identifier: BSD-3-Clause
// RxBacklog: the frames that wait at one receive queue, and which of them are too many.
//
// Few drivers tell how full their ring is, and a full burst says nothing about it. So a worker
// counts for itself: when a queue has not been empty for a while, it reads ahead into this FIFO
// until the queue is empty. Frames beyond a limit are the surplus, which is shed. The ring itself
// stays nearly empty then, so that no frame of a higher priority is lost in it.
//
// The limit is the size of the ring, so a burst that fits the ring loses nothing. Under sustained
// overload it is half of that, and only then is the highest priority present shed. Spared frames do
// not count. Frames beyond the size of the ring wait in the ring.
//
// One lcore owns it. Memory is allocated in the constructor only.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/overload/shed_class.h"

namespace posthaste::dataplane {

class alignas(64) RxBacklog {
  public:
    // `ring_frames`: what the queue holds. 0: it is never read ahead.
    explicit RxBacklog(std::uint32_t ring_frames);

    // Whether the next burst comes from here, and not from the queue itself.
    [[nodiscard]] bool is_in_use() const noexcept { return since_empty_ > look_after_; }

    // Call it after each poll of the queue itself.
    void note_poll(unsigned frames) noexcept {
        since_empty_ = frames == 0 ? 0 : since_empty_ + frames;
    }

    [[nodiscard]] std::uint32_t size() const noexcept { return tail_ - head_; }

    // Polls the queue until it is empty, or a whole burst is surplus. The memory plan has no
    // buffers for this, since most drivers leave some of theirs unused. So while `pool_is_short`,
    // it stops at one burst. Returns whether the queue may have more frames.
    bool read_ahead(std::uint16_t ethdev, std::uint16_t queue, bool pool_is_short) noexcept;

    // Takes the oldest frames, at most kBurstMax. They are valid until the next read_ahead().
    [[nodiscard]] std::span<rte_mbuf* const> take_oldest(unsigned most) noexcept;

    struct Surplus {
        unsigned count = 0;        // 0: there is none, or all frames are to be kept
        bool has_highest = false;  // some are of the highest class that has arrived lately
    };

    // Takes messages of the surplus: the newest ones of the lowest classes. Those of the highest
    // class that has arrived lately are taken only `with_highest`, under sustained overload.
    [[nodiscard]] Surplus take_surplus(std::span<rte_mbuf*, kBurstMax> taken,
                                       bool with_highest,
                                       const SenderCaps& caps,
                                       std::uint32_t now_ms) noexcept;

  private:
    using ByClass = std::array<std::uint32_t, static_cast<std::size_t>(ShedClass::spared) + 1>;

    // The first slot in use. Marks are read in blocks that may begin before the oldest frame.
    static constexpr std::uint32_t kFront = kBurstMax;
    // Overload is sustained once this many rings of frames were forwarded while over half a ring
    // waited, or one ring of frames while a whole ring waited. At 90% load, the backlog of a pause
    // that filled the ring is halved after five rings.
    static constexpr std::uint64_t kSustainedRings = 8;

    [[nodiscard]] bool is_overloaded() const noexcept {
        return pressure_ > kSustainedRings * 2 * half_;
    }

    [[nodiscard]] std::uint32_t limit() const noexcept {
        return is_overloaded() ? half_ : 2 * half_;
    }

    void classify(const SenderCaps& caps, std::uint32_t now_ms) noexcept;
    void take_newest(ByClass quota, unsigned count, rte_mbuf** taken) noexcept;

    // Among the frames that have a class.
    [[nodiscard]] std::uint32_t spared() const noexcept {
        return of_class_[static_cast<std::size_t>(ShedClass::spared)];
    }

    std::uint32_t half_;
    std::uint64_t look_after_;  // frames without an empty poll
    std::uint64_t since_empty_ = 0;
    std::uint64_t pressure_ = 0;  // in frames; see kSustainedRings
    // Lower-priority frames shed, less frames forwarded. While this is high, the highest priority
    // piles up here because the queue is read quickly, so it is not shed.
    std::uint32_t lower_shed_ = 0;
    std::uint32_t slots_;
    unsigned full_poll_ = 0;  // a poll with fewer frames has emptied the queue
    std::uint32_t head_ = kFront;
    std::uint32_t classified_ = kFront;  // frames from head_ up to here have a class
    std::uint32_t tail_ = kFront;
    ByClass of_class_{};  // `kept` is not counted
    ShedClassifier classifier_;
    std::unique_ptr<rte_mbuf*[]> frames_;
    std::unique_ptr<ShedMark[]> marks_;
    std::unique_ptr<LaneMask[]> chosen_;  // within take_newest(): by block, the newest first
};

}  // namespace posthaste::dataplane
