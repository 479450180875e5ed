// SPDX-License-Identifier: BSD-3-Clause
// Card: joins the queues of a null device of DPDK to an interface. It filters no addresses.
#pragma once

#include <deque>

#include "dataplane/ports/queue_callbacks.h"
#include "tests/sim/simulator/network/interface.h"

struct rte_mempool;

namespace posthaste::sim {

class Card {
  public:
    struct Queue {
        rte_mempool* pool = nullptr;
        std::size_t descriptors = 0;
        std::deque<Bytes> frames{};
        Waiters worker{};
    };

    Card(std::uint16_t ethdev, Interface& interface, std::vector<Queue> queues);

    ~Card() { interface_.driver = nullptr; }

    [[nodiscard]] bool has_carrier() const noexcept { return interface_.has_carrier(); }

    [[nodiscard]] const CardFaults& faults() const noexcept { return interface_.card_faults; }

    [[nodiscard]] std::uint64_t pause_frames() const noexcept {
        return interface_.stall.pause_frames;
    }

  private:
    void take(Bytes frame);

    Interface& interface_;
    std::vector<Queue> queues_;
    dataplane::QueueCallbacks callbacks_;
};

}  // namespace posthaste::sim
