// SPDX-License-Identifier: BSD-3-Clause
// GateAdviceModule: adds advice to `check` if agents behind a gate may offer any name. It scans the
// agents in slices, so the advice of a large router lags behind. Control thread only.
//
// A router without tenants, or with only the tenant that it creates itself, separates no agents
// from each other, and gets no advice.
#pragma once

#include <map>
#include <utility>

#include "controlplane/core/module.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class GateAdviceModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const routing::Rib& rib;
    };

    static constexpr std::array kPhases{Phase::every_second};

    explicit GateAdviceModule(const Parts& parts) : parts_(parts) {}

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void report(Json& snapshot) override;
    void advise(std::vector<Advice>& advice) const override;

  private:
    void scan_slice();

    Parts parts_;
    std::size_t bucket_ = 0;
    // One agent behind a gate for each port and tenant.
    std::map<std::pair<std::uint16_t, std::uint64_t>, routing::AgentId> samples_;
};

}  // namespace posthaste::controlplane
