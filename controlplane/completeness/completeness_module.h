// SPDX-License-Identifier: BSD-3-Clause
// CompletenessModule: runs Completeness, and tells the workers what it finds. Control thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "controlplane/completeness/completeness.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/routes/router_table.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class CompletenessModule final : public Module {
  public:
    struct Parts {
        Publisher& publisher;
        const RouterTable& router_table;
        const routing::Rib& rib;
        const StoreModule& store;
    };

    static constexpr std::array kPhases{Phase::upkeep, Phase::next_hops};

    explicit CompletenessModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void contribute(dataplane::ForwardingState& state) const override;

    // Call update() after a change.
    [[nodiscard]] Completeness& completeness() noexcept { return completeness_; }

    // Invalidates the ForwardingState if the workers' flags are out of date.
    void update(std::uint64_t now_ms);

  private:
    void watch_routers(std::uint64_t now_ms);

    Parts parts_;
    Completeness completeness_;
    bool unsettled_ = true;
    bool missed_moves_ = false;
    std::vector<bool> in_use_;  // by slot of the router, as seen last
    std::uint64_t router_changes_ = 0;
};

}  // namespace posthaste::controlplane
