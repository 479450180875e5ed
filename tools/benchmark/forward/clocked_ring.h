// SPDX-License-Identifier: BSD-3-Clause
// The model of a card's receive ring, at which frames arrive at a fixed rate.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/ports/port.h"

struct rte_eth_fp_ops;
struct rte_mbuf;
struct rte_mempool;

namespace posthaste::tools {

// The number of frames in the ring. A frame that finds it full is missed.
class RingFill {
  public:
    explicit RingFill(unsigned capacity) noexcept : capacity_(capacity) {}

    // Begins with an empty ring.
    void offer(double frames_per_cycle, std::uint64_t now) noexcept {
        rate_ = frames_per_cycle;
        since_ = now;
        offered_ = missed_ = used_ = 0;
    }

    // Adds the frames that have arrived until `now`, and returns the fill.
    unsigned advance(std::uint64_t now) noexcept {
        const auto due = static_cast<std::uint64_t>(static_cast<double>(now - since_) * rate_);
        const std::uint64_t taken = std::min<std::uint64_t>(due - offered_, capacity_ - used_);
        missed_ += due - offered_ - taken;
        offered_ = due;
        return used_ += static_cast<unsigned>(taken);
    }

    // At most the fill.
    void take(unsigned frames) noexcept { used_ -= frames; }

    [[nodiscard]] bool is_idle() const noexcept { return rate_ == 0; }

    [[nodiscard]] unsigned capacity() const noexcept { return capacity_; }

    // Since offer().
    [[nodiscard]] std::uint64_t offered() const noexcept { return offered_; }

    [[nodiscard]] std::uint64_t missed() const noexcept { return missed_; }

  private:
    unsigned capacity_;
    unsigned used_ = 0;
    double rate_ = 0;
    std::uint64_t since_ = 0;
    std::uint64_t offered_ = 0;
    std::uint64_t missed_ = 0;
};

// Takes the place of the receive function of a started device, as long as it lives. As with a card,
// each place of the ring holds a buffer, which is replaced when its frame is received. So a buffer
// has left the processor's first cache before it is used again. The mbufs are empty; an rx callback
// writes the frames. Only one queue may be polled.
class ClockedRing {
  public:
    ClockedRing(const dataplane::Port& device, unsigned capacity, rte_mempool* pool);
    ~ClockedRing();
    ClockedRing(const ClockedRing&) = delete;
    ClockedRing& operator=(const ClockedRing&) = delete;

    // As RingFill::offer(). With a rate of 0 it gives its buffers back.
    void offer(double frames_per_cycle);

    [[nodiscard]] const RingFill& fill() const noexcept { return fill_; }

  private:
    static std::uint16_t receive(void* self, rte_mbuf** frames, std::uint16_t wanted);

    RingFill fill_;
    rte_mempool* pool_;
    std::vector<rte_mbuf*> buffers_;  // by place; empty while the ring is idle
    std::size_t next_ = 0;
    std::uint16_t ethdev_;
    std::vector<void*> queues_;  // the argument of the functions, by queue
    std::unique_ptr<struct rte_eth_fp_ops> drivers_;
};

}  // namespace posthaste::tools
