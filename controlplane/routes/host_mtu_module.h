// SPDX-License-Identifier: BSD-3-Clause
// HostMtuModule: takes the ICMP reports "fragmentation needed" and "packet too big", and runs
// HostMtus. Control thread only.
#pragma once

#include <cstdint>

#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/routes/host_mtus.h"
#include "controlplane/routes/paths_module.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class HostMtuModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        routing::Rib& rib;
        Publisher& publisher;
        NeighboursModule& neighbours;
        PathsModule& paths;
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::every_second};

    explicit HostMtuModule(const Parts& parts);

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    void contribute(dataplane::ForwardingState& state) const override;
    void report(Json& snapshot) override;

  private:
    void take(const TooBig& report, std::uint64_t now_ms);
    [[nodiscard]] bool is_about_an_agent(const TooBig& report) const;

    Parts parts_;
    HostMtus mtus_;
    std::uint64_t ignored_ = 0;  // reports
};

}  // namespace posthaste::controlplane
