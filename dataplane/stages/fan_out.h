// SPDX-License-Identifier: BSD-3-Clause
// fan_out: sends a multicast message to every provider of its capability. Runs on the lcore.
//
// Recipients are the running local providers except the sender, and each router that has running
// providers. A message from another router goes to local providers only. The last recipient gets
// the original frame, which stays in its lane. The others get copies. The copies run through the
// remaining stages in bursts of their own, before the original burst continues.
#pragma once

#include <array>
#include <memory>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/counters.h"
#include "dataplane/burst/tx_backlog.h"
#include "dataplane/stages/capability.h"
#include "dataplane/stages/plain_head.h"
#include "dataplane/stages/policy.h"
#include "dataplane/stages/punt.h"
#include "dataplane/stages/transmit.h"
#include "routing/lookup/lookup_counters.h"
#include "routing/lookup/negative_cache.h"

struct rte_mempool;

namespace posthaste::dataplane {

// What the remaining stages need to send the copies.
struct OnwardTables {
    std::span<TxBacklog> tx;  // by port
    std::span<const TxQueue> tx_queues;
    PuntRings& punts;
    WorkerCounters& counters;
    routing::NegativeCache& negatives;
    routing::LookupCounters& lookups;
    const PolicyTables& policies;
};

class FanOut {
  public:
    static constexpr unsigned kRecipientsMax =
        ForwardingState::kFanOutMax + 1;  // the sender may be one

    // Copies are allocated from `pool`, whose mbufs hold a frame of the largest MTU. Null: no
    // copies.
    explicit FanOut(rte_mempool* pool);

    // Runs the stage, after capability(). Sets dst_route of multicast lanes. Drops lanes without a
    // recipient or with more than ForwardingState::fan_out_max.
    void run(Burst& burst, const CapabilityTables& tables, const OnwardTables& onward) noexcept;

  private:
    [[nodiscard]] routing::Drop find(const Burst& burst,
                                     unsigned lane,
                                     const CapabilityTables& tables) noexcept;
    void add_local(const Burst& burst,
                   unsigned lane,
                   const routing::ProviderSet& set,
                   const CapabilityTables& tables) noexcept;
    void add_routers(const routing::ProviderSet& set,
                     const ForwardingState& forwarding,
                     const routing::RouterMask& routers,
                     std::size_t most) noexcept;
    void copy(const Burst& burst,
              unsigned lane,
              const CapabilityTables& tables,
              const OnwardTables& onward) noexcept;
    [[nodiscard]] unsigned allocate(std::size_t wanted) noexcept;
    unsigned make(const Burst& burst,
                  unsigned lane,
                  std::span<const routing::FibEntry* const> to,
                  const ForwardingState& forwarding,
                  std::span<TxBacklog> tx) noexcept;
    void send(const CapabilityTables& tables, const OnwardTables& onward) noexcept;

    rte_mempool* pool_;
    std::unique_ptr<Burst> copies_;
    LaneMask plain_;  // lanes of copies_ that are rewritten already
    PlainHead head_;
    std::array<const routing::FibEntry*, kRecipientsMax> recipients_;
    unsigned count_ = 0;  // recipients of the current frame
};

}  // namespace posthaste::dataplane
