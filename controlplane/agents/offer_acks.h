// SPDX-License-Identifier: BSD-3-Clause
// OfferAcks: delays the ACK of a registration until the workers route by its offers, so that a
// message published after the ACK reaches the new subscriber. Control thread only.
//
// Most offers are applied before their ACK is built. One waits here if its provider set has just
// been published, or if it is a new pattern that known names must be matched against.
#pragma once

#include <cstdint>
#include <vector>

#include "controlplane/agents/patterns.h"
#include "controlplane/core/publisher.h"
#include "controlplane/store/pending_acks.h"
#include "routing/rib/capability_index.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class OfferAcks {
  public:
    static constexpr std::size_t kHeldMax = 1'024;
    // Clients consider a router lost after one second without an answer.
    static constexpr std::uint64_t kWaitMaxMs = 700;

    struct Held {
        routing::AgentId agent;
        HeldAnswer answer;
    };

    // All arguments must outlive this object.
    OfferAcks(const routing::Rib& rib,
              const routing::CapabilityIndex& index,
              const Patterns& patterns,
              const Publisher& publisher)
        : rib_(rib), index_(index), patterns_(patterns), publisher_(publisher) {}

    // Whether the ACK for an agent that has just registered belongs in hold().
    [[nodiscard]] bool should_hold(const routing::AgentId& agent, std::uint64_t now_ms) const;
    void hold(Held ack);
    // Removes and returns some of the ACKs that may be sent now, oldest first.
    [[nodiscard]] std::vector<Held> take_ready(std::size_t count_max, std::uint64_t now_ms);

    [[nodiscard]] bool empty() const noexcept { return held_.empty(); }

  private:
    struct Entry {
        Held ack;
        std::uint64_t deadline_ms = 0;
    };

    [[nodiscard]] bool are_applied(const routing::AgentId& agent, std::uint64_t offered_ms) const;
    [[nodiscard]] bool is_applied(std::uint32_t offer, std::uint64_t offered_ms) const;

    const routing::Rib& rib_;
    const routing::CapabilityIndex& index_;
    const Patterns& patterns_;
    const Publisher& publisher_;
    std::vector<Entry> held_;
};

}  // namespace posthaste::controlplane
