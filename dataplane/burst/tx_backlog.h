// SPDX-License-Identifier: BSD-3-Clause
// TxBacklog: a bounded FIFO of frames that wait for one egress port. One lcore owns it. Memory is
// allocated in the constructor only.
//
// `resolve` reserves a slot for a lane before the frame is rewritten, and `transmit` fills it.
// Reservations that were not used end with the burst.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <span>

#include "routing/base/check.h"

struct rte_mbuf;

namespace posthaste::dataplane {

// Aligned, as all that one lcore writes in each burst, so that no other lcore's data shares a line.
class alignas(64) TxBacklog {
  public:
    // The capacity is rounded up to a power of two.
    explicit TxBacklog(std::uint32_t capacity)
        : usual_(std::bit_ceil(capacity)),
          capacity_(usual_),
          mask_(std::bit_ceil(usual_ + kSpareMin) - 1),
          slots_(std::make_unique_for_overwrite<rte_mbuf*[]>(std::size_t{mask_} + 1)) {}

    [[nodiscard]] std::uint32_t size() const noexcept { return tail_ - head_; }

    [[nodiscard]] std::uint32_t capacity() const noexcept { return capacity_; }

    // Adds spare slots for the newest `count` frames, until these have left.
    void lengthen(std::uint32_t count) noexcept {
        capacity_ = std::min({capacity_ + count, usual_ + size(), mask_ + 1});
        long_until_ = tail_;
    }

    // False: every slot is taken or reserved.
    [[nodiscard]] bool reserve() noexcept {
        if (!has_room()) {
            return false;
        }
        ++reserved_;
        return true;
    }

    // Slots that are neither taken nor reserved. reserve(count) reserves several of them.
    [[nodiscard]] std::uint32_t room() const noexcept { return capacity_ - size() - reserved_; }

    void reserve(std::uint32_t count) noexcept {
        DCHECK(count <= room());
        reserved_ += count;
    }

    // True if a frame without a reservation fits.
    [[nodiscard]] bool has_room() const noexcept { return size() + reserved_ < capacity_; }

    // Ends all reservations made since set_aside(), or all.
    void give_back_reservations() noexcept { reserved_ = aside_; }

    // While FanOut runs a burst of copies inside another burst, the reservations of the outer burst
    // must stay. set_aside() protects them, take_back() ends the protection.
    void set_aside() noexcept { aside_ = reserved_; }

    void take_back() noexcept { aside_ = 0; }

    // Needs a free slot: reserve() returned true in this burst, or size() < capacity().
    void push(rte_mbuf* frame) noexcept {
        DCHECK(size() < capacity_);
        slots_[tail_++ & mask_] = frame;
    }

    // Adds several frames and updates the backlog once, in the destructor. Each frame needs a free
    // slot.
    class Row {
      public:
        explicit Row(TxBacklog& backlog) noexcept
            : backlog_(&backlog),
              slots_(backlog.slots_.get()),
              mask_(backlog.mask_),
              tail_(backlog.tail_) {}

        ~Row() {
            backlog_->tail_ = tail_;
            DCHECK(backlog_->size() <= backlog_->capacity());
        }

        Row(const Row&) = delete;
        Row& operator=(const Row&) = delete;

        void push(rte_mbuf* frame) noexcept { slots_[tail_++ & mask_] = frame; }

        void push(std::span<rte_mbuf* const> frames) noexcept {
            const std::size_t to_end = std::size_t{mask_} + 1 - (tail_ & mask_);
            const std::span first = frames.first(std::min(frames.size(), to_end));
            std::ranges::copy(first, slots_ + (tail_ & mask_));
            std::ranges::copy(frames.subspan(first.size()), slots_);
            tail_ += static_cast<std::uint32_t>(frames.size());
        }

      private:
        TxBacklog* backlog_;
        rte_mbuf** slots_;
        std::uint32_t mask_;
        std::uint32_t tail_;
    };

    // The oldest frames that are contiguous in memory. Empty only if the backlog is empty.
    [[nodiscard]] std::span<rte_mbuf*> front() noexcept {
        const std::uint32_t first = head_ & mask_;
        const std::uint32_t to_end = mask_ + 1 - first;
        return {slots_.get() + first, size() < to_end ? size() : to_end};
    }

    // Index 0 is the oldest frame.
    [[nodiscard]] rte_mbuf* at(std::uint32_t index) const noexcept {
        DCHECK(index < size());
        return slots_[(head_ + index) & mask_];
    }

    void pop(std::uint32_t count) noexcept {
        DCHECK(count <= size());
        if (capacity_ != usual_) [[unlikely]] {
            const std::uint32_t ahead = long_until_ - head_;
            capacity_ = std::min(capacity_, usual_ + ahead - std::min(ahead, count));
        }
        head_ += count;
        if (head_ == tail_) {
            head_ = tail_ = 0;  // so that the spare slots stay out of the CPU's cache
        }
    }

  private:
    static constexpr std::uint32_t kSpareMin = 2'048;

    std::uint32_t usual_;  // capacity without spare slots
    std::uint32_t capacity_;
    std::uint32_t long_until_ = 0;  // tail_ at the last lengthen()
    std::uint32_t mask_;
    std::uint32_t head_ = 0;  // head_ and tail_ wrap around; their difference is the size
    std::uint32_t tail_ = 0;
    std::uint32_t reserved_ = 0;
    std::uint32_t aside_ = 0;  // reservations protected by set_aside()
    std::unique_ptr<rte_mbuf*[]> slots_;
};

}  // namespace posthaste::dataplane
