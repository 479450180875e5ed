// SPDX-License-Identifier: BSD-3-Clause
// PrefetchQueue: the addresses of route cache buckets that a later fast path step reads. The
// earlier steps prefetch these buckets a few at a time.
//
// A core tracks only a few cache and TLB misses at once. A longer run of prefetches stalls the
// core, so the memory waits would no longer overlap with work.
#pragma once

#include <array>
#include <cstring>

#include "dataplane/burst/lane_mask.h"
#include "routing/base/check.h"
#include "routing/lookup/route_table.h"

namespace posthaste::dataplane {

class PrefetchQueue {
  public:
    static constexpr unsigned kLinesPerStep = 2;

    PrefetchQueue() noexcept = default;
    PrefetchQueue(const PrefetchQueue&) = delete;
    PrefetchQueue& operator=(const PrefetchQueue&) = delete;

    // Queues `count` route cache buckets for prefetching. The capacity is one bucket for the sender
    // and one for the destination of each frame in a burst.
    [[gnu::always_inline]] void push(const routing::RouteLine* const* lines,
                                     unsigned count) noexcept {
        DCHECK(count % kLinesPerStep == 0 && count <= lines_.end() - end_);
        std::memcpy(end_, lines, count * sizeof(void*));
        end_ += count;
    }

    // Prefetches the next `steps` times kLinesPerStep lines into the L2 cache.
    [[gnu::always_inline]] void issue(unsigned steps = 1) noexcept {
        const char** next = next_;
        for (; steps > 0 && next != end_; --steps, next += kLinesPerStep) {
            for (unsigned i = 0; i < kLinesPerStep; ++i) {
                asm volatile("prefetcht1 %0" : : "m"(*next[i]));
            }
        }
        next_ = next;
    }

    void issue_all() noexcept { issue(~0U); }

  private:
    alignas(64) std::array<const char*, std::size_t{2} * kBurstMax> lines_;
    const char** next_ = lines_.data();
    const char** end_ = next_;
};

}  // namespace posthaste::dataplane
