// SPDX-License-Identifier: BSD-3-Clause
// SettlingModule: runs Settling, and tells the workers whether the router is unsettled. Control
// thread only.
#pragma once

#include <cstdint>
#include <vector>

#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/routes/router_table.h"
#include "controlplane/routes/settling.h"

namespace posthaste::controlplane {

class SettlingModule final : public Module {
  public:
    struct Parts {
        Publisher& publisher;
        const RouterTable& router_table;
        const routing::Rib& rib;
    };

    static constexpr std::array kPhases{Phase::upkeep, Phase::next_hops};

    explicit SettlingModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void contribute(dataplane::ForwardingState& state) const override;

    // Call update() after a change.
    [[nodiscard]] Settling& settling() noexcept { return settling_; }

    // Invalidates the ForwardingState if the workers' flags are out of date.
    void update(std::uint64_t now_ms);

  private:
    void watch_routers(std::uint64_t now_ms);

    Parts parts_;
    Settling settling_;
    bool unsettled_ = true;
    bool missed_moves_ = false;
    std::vector<bool> in_use_;  // by slot of the router, as seen last
    std::uint64_t router_changes_ = 0;
};

}  // namespace posthaste::controlplane
