// SPDX-License-Identifier: BSD-3-Clause
// ColdFrames: a long queue between the generator and the worker. Frames leave the processor's
// caches while they wait in it, as if a card had written them to memory.
#pragma once

#include <rte_mbuf.h>

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "tools/benchmark/forward/generator.h"

namespace posthaste::tools {

class ColdFrames {
  public:
    static constexpr std::uint32_t kFrames = 1U << 17;  // about 40 MB of cache lines

    // The pool must have kFrames mbufs to spare.
    ColdFrames(rte_mempool* pool, Generator& generator) : queue_(kFrames) {
        std::ranges::generate(queue_, [pool] { return rte_pktmbuf_alloc(pool); });
        std::ranges::sort(queue_);  // else the time depends on how the pool was used before
        for (rte_mbuf*& frame : queue_) {
            generator.fill(&frame, 1);
        }
    }

    ~ColdFrames() { rte_pktmbuf_free_bulk(queue_.data(), kFrames); }

    ColdFrames(const ColdFrames&) = delete;
    ColdFrames& operator=(const ColdFrames&) = delete;

    // Replaces the frames by the oldest ones. A driver writes the mbufs that it receives, so those
    // are prefetched, but not their data.
    void exchange(rte_mbuf** frames, std::uint16_t count) noexcept {
        constexpr std::uint32_t kAhead = 64;
        for (std::uint16_t i = 0; i < count; ++i, ++next_) {
            std::swap(frames[i], queue_[next_ % kFrames]);
            rte_mbuf_prefetch_part1(queue_[(next_ + kAhead) % kFrames]);
        }
    }

  private:
    std::vector<rte_mbuf*> queue_;
    std::uint32_t next_ = 0;
};

}  // namespace posthaste::tools
