// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/overload/rx_backlog.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <limits>

#include "dataplane/stages/receive.h"

namespace posthaste::dataplane {

namespace {

constexpr unsigned kGoes = 0x80;  // marks the class of a frame that take_surplus() takes

}  // namespace

// The slots hold the most frames twice, so that they are seldom moved to the front.
RxBacklog::RxBacklog(std::uint32_t ring_frames)
    : half_(ring_frames / 2),
      look_after_(ring_frames == 0 ? std::numeric_limits<std::uint64_t>::max() : ring_frames / 4),
      slots_(2 * (2 * half_ + 2 * kBurstMax)),
      classifier_(ring_frames),
      frames_(std::make_unique<rte_mbuf*[]>(slots_)),
      classes_(std::make_unique<ShedClass[]>(slots_)) {}

void RxBacklog::read_ahead(std::uint16_t ethdev, std::uint16_t queue, bool pool_is_short) noexcept {
    const std::uint32_t most = pool_is_short ? 0 : half_ + std::min(spared(), half_);
    while (size() < most + kBurstMax) {
        if (tail_ + kBurstMax > slots_) {
            std::copy(&frames_[head_], frames_.get() + tail_, frames_.get());
            std::copy(&classes_[head_], classes_.get() + classified_, classes_.get());
            classified_ -= head_;
            tail_ -= head_;
            head_ = 0;
        }
        const unsigned count = receive_frames(ethdev, queue, &frames_[tail_], kBurstMax);
        if (count == 0) {
            return;
        }
        tail_ += count;
    }
}

std::span<rte_mbuf* const> RxBacklog::take_oldest(unsigned most) noexcept {
    const std::span<rte_mbuf* const> oldest(frames_.get() + head_, std::min(most, size()));
    const auto end = static_cast<std::uint32_t>(head_ + oldest.size());
    for (std::uint32_t at = head_; at < std::min(end, classified_); ++at) {
        --of_class_[static_cast<std::size_t>(classes_[at])];
    }
    head_ = end;
    classified_ = std::max(classified_, end);
    if (size() == 0) {
        since_empty_ = head_ = classified_ = tail_ = 0;
        classifier_.restart();
    }
    return oldest;
}

void RxBacklog::classify() noexcept {
    for (std::uint32_t at = classified_; at < tail_; ++at) {
        routing::prefetch_line(rte_pktmbuf_mtod(frames_[at], const void*));
    }
    for (; classified_ < tail_; ++classified_) {
        classes_[classified_] = classifier_.next(*frames_[classified_]);
        ++of_class_[static_cast<std::size_t>(classes_[classified_])];
    }
}

unsigned RxBacklog::take_surplus(std::span<rte_mbuf*, kBurstMax> taken) noexcept {
    if (size() <= half_) {
        return 0;
    }
    classify();
    const std::uint32_t surplus = std::min(std::max(size() - spared(), half_) - half_, kBurstMax);
    // How many of each class must go, and the first of them.
    ByClass quota{};
    unsigned count = 0;
    for (std::size_t of = 0; of < static_cast<std::size_t>(ShedClass::kept); ++of) {
        quota[of] = std::min(of_class_[of], surplus - count);
        of_class_[of] -= quota[of];
        count += quota[of];
    }
    // No branch depends on a frame's class, since the CPU could not predict it.
    std::uint32_t from = tail_;
    for (unsigned found = 0; found < count;) {
        ShedClass& of = classes_[--from];
        std::uint32_t& left = quota[static_cast<std::size_t>(of)];
        const unsigned goes = left != 0 ? 1 : 0;
        of = static_cast<ShedClass>(static_cast<unsigned>(of) | goes * kGoes);
        left -= goes;
        found += goes;
    }
    std::array<rte_mbuf*, kBurstMax + 1> victims;
    unsigned victim = 0;
    std::uint32_t kept = from;
    for (; from < tail_; ++from) {
        const ShedClass of = classes_[from];
        const unsigned goes = static_cast<unsigned>(of) / kGoes;
        victims[victim] = frames_[kept] = frames_[from];
        classes_[kept] = of;
        victim += goes;
        kept += 1 - goes;
    }
    std::copy_n(victims.begin(), count, taken.begin());
    classified_ = tail_ = kept;
    return count;
}

}  // namespace posthaste::dataplane
