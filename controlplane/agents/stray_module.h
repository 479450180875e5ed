// SPDX-License-Identifier: BSD-3-Clause
// StrayModule: answers the heartbeats that workers punt because their id is registered elsewhere.
// StrayHeartbeats decides how. Control thread only.
#pragma once

#include <cstdint>
#include <span>

#include "controlplane/agents/registrar.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/tables.h"
#include "controlplane/identity/stray_heartbeats.h"
#include "controlplane/neighbours/neighbours_module.h"

namespace posthaste::controlplane {

class StrayModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        Tables& tables;
        const Publisher& publisher;
        FrameIo& io;
        NeighboursModule& neighbours;
        const Ownership& ownership;
        Registrar& registrar;
    };

    static constexpr std::array kPhases{Phase::answer};

    explicit StrayModule(const Parts& parts);

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] bool is_work_pending() const override { return strays_.has_cases(); }

    [[nodiscard]] StrayHeartbeats& strays() noexcept { return strays_; }

  private:
    // False: the frame is no heartbeat.
    [[nodiscard]] bool serve(const dataplane::Punted& punted, std::uint64_t now_ms);
    void answer(StrayHeartbeat& heartbeat, StrayVerdict verdict, std::uint64_t now_ms);
    void send_probe(const routing::Endpoint& holder);
    [[nodiscard]] routing::Drop drop_reason(const StrayHeartbeat& heartbeat) const;
    [[nodiscard]] bool is_served(const routing::Endpoint& agent) const;

    Parts parts_;
    StrayHeartbeats strays_;
};

}  // namespace posthaste::controlplane
