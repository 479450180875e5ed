// SPDX-License-Identifier: BSD-3-Clause
// CounterBase: the frame counters as they were at the last `clear counters`. `show` subtracts them.
// The counters themselves never go back: workers own them, and metrics rely on that.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "controlplane/core/control_counters.h"
#include "dataplane/ports/port.h"
#include "routing/base/counter.h"

namespace posthaste::controlplane {

class CounterBase {
  public:
    explicit CounterBase(std::size_t ports) : control(ports), devices(ports), xstats(ports) {}

    void clear(const routing::Counter& counter) { workers_[&counter] = counter.read(); }

    // What a worker has counted since clear().
    [[nodiscard]] std::uint64_t since(const routing::Counter& counter) const {
        const auto base = workers_.find(&counter);
        return counter.read() - (base == workers_.end() ? 0 : base->second);
    }

    std::vector<ControlPortCounters> control;            // by port
    std::vector<dataplane::PortStats> devices;           // by port
    std::vector<std::vector<dataplane::Xstats>> xstats;  // by port and bond member

  private:
    std::unordered_map<const routing::Counter*, std::uint64_t> workers_;
};

}  // namespace posthaste::controlplane
