// SPDX-License-Identifier: BSD-3-Clause
// GatewaysModule: keeps asking the gateways of all ports, and reports those that do not answer.
// Control thread only.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "controlplane/core/module.h"
#include "controlplane/neighbours/gateway_watch.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/ports/ports.h"

namespace posthaste::controlplane {

class GatewaysModule final : public Module {
  public:
    struct Parts {
        const Ports& ports;
        NeighboursModule& neighbours;
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::every_second};

    explicit GatewaysModule(const Parts& parts);

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    // gateways: [{port, silent: [ADDRESS], silent_count}]
    void report(Json& snapshot) override;

  private:
    // Those of `gateway`, `gateway6` and `routes`. A socket port has none: the kernel routes for
    // it.
    [[nodiscard]] std::vector<NeighbourKey> gateways_of(std::uint16_t port) const;
    // Also logs the changes.
    void update_silent(std::span<const NeighbourKey> watched);

    Parts parts_;
    GatewayWatch watch_;
    std::set<NeighbourKey> silent_;
};

}  // namespace posthaste::controlplane
