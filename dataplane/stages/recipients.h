// SPDX-License-Identifier: BSD-3-Clause
// Recipients: finds the agents and routers that get a pub/sub (multicast) frame. Owned by one
// lcore; allocates in the constructor only.
//
// They are the running local subscribers (listeners) except the sender, and each router that has
// running subscribers. A frame from another router goes to local subscribers only. If those exceed
// ForwardingState::fan_out_max, their tenants share that number by max-min fairness. Subscribers
// whose heartbeats are missing also get copies while that limit allows, since no other agent can
// receive a copy in their place.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/capability/listeners.h"

namespace posthaste::dataplane {

class Recipients {
  public:
    struct Found {
        std::span<const routing::FibEntry* const> routes;  // valid until the next find()
        bool is_partial = false;                           // a size limit left some subscribers out
    };

    [[nodiscard]] Found find(const Burst& burst,
                             unsigned lane,
                             const CapabilityTables& tables) noexcept;

  private:
    // Most local subscribers that are examined in one provider set, or in one tenant's part of it.
    static constexpr unsigned kRowsMax = 65'536;
    // Most local subscribers that are collected before share_out() cuts them down to the fan-out
    // limit.
    static constexpr unsigned kCandidatesMax = 16'384;
    // Size of of_tenant_. Tenants whose numbers are equal modulo this count as one tenant.
    static constexpr unsigned kShares = 1'024;

    using Routes =
        std::array<const routing::FibEntry*, kCandidatesMax + routing::RouterMask::kRoutersMax>;

    // Adds the running local subscribers to routes_. Returns false if some were left out because of
    // the fan-out limit or kRowsMax.
    [[nodiscard]] bool add_local(const Burst& burst,
                                 unsigned lane,
                                 const routing::Listeners& listeners,
                                 const CapabilityTables& tables) noexcept;
    void share_out(unsigned places) noexcept;
    void add_silent(const Burst& burst,
                    unsigned lane,
                    const routing::Listeners& listeners,
                    const CapabilityTables& tables) noexcept;
    void add_routers(const routing::Listeners& listeners, const CapabilityTables& tables) noexcept;

    std::unique_ptr<Routes> routes_ = std::make_unique_for_overwrite<Routes>();
    unsigned count_ = 0;
    // Subscribers collected per tenant. Used only if a frame has more than the fan-out limit.
    std::array<std::uint16_t, kShares> of_tenant_{};
};

}  // namespace posthaste::dataplane
