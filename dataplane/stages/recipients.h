// SPDX-License-Identifier: BSD-3-Clause
// Recipients: finds the agents and routers that get a pub/sub (multicast) frame. Owned by one
// lcore; allocates in the constructor only.
//
// They are the running local subscribers (listeners) except the sender, and each router that has
// running subscribers. A frame from another router goes to local subscribers only. If those exceed
// ForwardingState::fan_out_max, their tenants share that number by max-min fairness. Subscribers
// that have gone silent get any copies left within that limit, since no other agent can take their
// copies.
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
        bool is_partial = false;                           // a limit has excluded subscribers
    };

    [[nodiscard]] Found find(const Burst& burst,
                             unsigned lane,
                             const CapabilityTables& tables) noexcept;

  private:
    static constexpr unsigned kRowsMax = 65'536;        // providers read from one set
    static constexpr unsigned kCandidatesMax = 16'384;  // local subscribers before share_out()
    // Size of of_tenant_. Tenants whose numbers are equal modulo this count as one tenant.
    static constexpr unsigned kShares = 1'024;

    using Routes =
        std::array<const routing::FibEntry*, kCandidatesMax + routing::RouterMask::kRoutersMax>;

    // Adds the running local subscribers. False: a limit has excluded some.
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
    std::array<std::uint16_t, kShares> of_tenant_{};  // candidates per tenant, if over the limit
};

}  // namespace posthaste::dataplane
