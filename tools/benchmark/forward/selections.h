// SPDX-License-Identifier: BSD-3-Clause
// Selections: runs the selection cache as the control thread does.
#pragma once

#include <cstdint>

#include "controlplane/config/config.h"
#include "dataplane/worker.h"
#include "routing/selection/selection_cache.h"

namespace posthaste::tools {

class Selections {
  public:
    // Starts with the tables that a router has after a second of traffic.
    Selections(routing::ProviderSets& sets,
               routing::Fib& fib,
               routing::QsbrDomain& qsbr,
               const controlplane::CapabilitiesConfig& config)
        : cache_(sets, fib, qsbr, std::size_t{config.selection_cache_mb} << 20) {
        for (std::uint32_t set = 1; set <= sets.capacity(); ++set) {
            cache_.request(set, false);
            turn();
        }
    }

    void attach(dataplane::WorkerOptions& worker) const noexcept { worker.selections = &cache_; }

    // Once for each millisecond of forwarding.
    void turn() { cache_.turn(++now_ms_); }

  private:
    routing::SelectionCache cache_;
    std::uint64_t now_ms_ = 0;
};

}  // namespace posthaste::tools
