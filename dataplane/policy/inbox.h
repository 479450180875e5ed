// SPDX-License-Identifier: BSD-3-Clause
// PolicyInbox: a queue of frames that policies submit to a worker's pipeline. Any worker enqueues,
// and only the owning worker dequeues. It holds bytes, not mbufs, so no mbufs need to be returned
// to a pool when a worker stops.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/burst/burst.h"
#include "routing/policy/kept_frames.h"

struct rte_mempool;
struct rte_ring;

namespace posthaste::dataplane {

class PolicyInbox {
  public:
    // `wake(worker)` is called to wake the owning worker, which may be asleep.
    PolicyInbox(void (*wake)(void*), void* worker);
    ~PolicyInbox();
    PolicyInbox(const PolicyInbox&) = delete;
    PolicyInbox& operator=(const PolicyInbox&) = delete;

    // --- owning worker ---
    // Copies a frame to `to`, which may be this inbox, and wakes its worker. False: `to` is full.
    [[nodiscard]] bool send(PolicyInbox& to,
                            const routing::WholeFrame& frame,
                            Revisit revisit) noexcept;

    // Whether `frames` frames with a total of `bytes` bytes would fit now.
    [[nodiscard]] bool has_room(std::size_t frames, std::size_t bytes) const noexcept;

    [[nodiscard]] bool empty() const noexcept;

    // Fills `burst` with the next queued frames that have the same ingress port and Revisit value.
    // Returns false if the inbox is empty or `pool` has no mbuf.
    [[nodiscard]] bool fill(Burst& burst, rte_mempool* pool, std::uint32_t now_ms) noexcept;

    // Scratch memory for the policy stages. frame_buffer(0) and frame_buffer(1) each have
    // routing::WholeFrame::kMax bytes. places() holds positions of messages within a batch frame.
    [[nodiscard]] std::uint8_t* frame_buffer(unsigned which) noexcept;
    [[nodiscard]] std::span<std::uint16_t> places() noexcept;

  private:
    struct Head;
    struct Memory;

    [[nodiscard]] bool read_next() noexcept;

    void (*wake_)(void*);
    void* worker_;
    rte_ring* ring_;
    std::unique_ptr<Memory> memory_;
    bool has_next_ = false;  // a frame was taken from the ring, and is in no burst yet
};

// Copies a frame into a new mbuf, and flags its checksum as verified. Null: `pool` is empty.
[[nodiscard]] rte_mbuf* mbuf_of(const routing::WholeFrame& frame, rte_mempool* pool) noexcept;

}  // namespace posthaste::dataplane
