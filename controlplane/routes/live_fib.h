// SPDX-License-Identifier: BSD-3-Clause
// LiveFib: the Fib of the running router. Other parts learn of each change: the event log, and
// FibMaintenance.
#pragma once

#include <cstdint>

#include "controlplane/command/event_log.h"
#include "controlplane/config/config.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/routes/fib_maintenance.h"
#include "routing/rib/real_fib.h"

namespace posthaste::controlplane {

class LiveFib final : public routing::RealFib {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        routing::Fib& fib;
        EventLog& events;
        FibMaintenance& fib_maintenance;
    };

    explicit LiveFib(const Parts& parts) : RealFib(parts.fib), parts_(parts) {}

    [[nodiscard]] const routing::FibEntry* set(const routing::FibEntry& entry,
                                               std::uint32_t last_heard_ms) override;
    void remove(const routing::AgentId& agent) override;

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
