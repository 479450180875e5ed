// SPDX-License-Identifier: BSD-3-Clause
// TraceModule: gives workers the recordings of traces and captures, and has their commands. Control
// thread only.
#pragma once

#include <cstdint>

#include "controlplane/cluster/cluster.h"
#include "controlplane/config/memory_plan.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/routes/router_table.h"
#include "controlplane/trace/tracing.h"

namespace posthaste::controlplane {

class TraceModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const MemoryPlan& plan;
        const ControlClock& clock;
        Publisher& publisher;
        const RouterTable& router_table;
        const routing::OfferNames& offers;
        Cluster* cluster;  // null: this router is in none
    };

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{Phase::collect};

    explicit TraceModule(const Parts& parts);

    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] bool is_work_pending() const override { return tracing_.is_active(); }

    void contribute(dataplane::ForwardingState& state) const override;

    void note_published() override { tracing_.note_published(); }

    [[nodiscard]] Tracing& tracing() noexcept { return tracing_; }

  private:
    Parts parts_;
    Tracing tracing_;
};

}  // namespace posthaste::controlplane
