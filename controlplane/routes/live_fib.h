// SPDX-License-Identifier: BSD-3-Clause
// LiveFib: the Fib of the running router. Other parts learn of each change: the event log, and
// FibMaintenance.
#pragma once

#include "routing/rib/real_fib.h"

namespace posthaste::controlplane {

class Router;

class LiveFib final : public routing::RealFib {
  public:
    // `router` must outlive the object, and have its Fib.
    explicit LiveFib(Router& router);

    [[nodiscard]] const routing::FibEntry* set(const routing::FibEntry& entry,
                                               std::uint32_t last_heard_ms) override;
    void remove(const routing::AgentId& agent) override;

  private:
    Router& router_;
};

}  // namespace posthaste::controlplane
