// SPDX-License-Identifier: BSD-3-Clause
// Counters of the frames that lcores punt to the control thread. Control thread only.
//
// Conservation: punted == consumed + resubmitted + dropped + held now + waiting in the punt
// rings.
#pragma once

#include <array>
#include <cstdint>

#include "routing/frame/drop.h"

namespace posthaste::controlplane {

struct ControlPortCounters {
    std::uint64_t punted = 0;       // taken out of the punt rings, by ingress port
    std::uint64_t consumed = 0;     // answered or learnt from
    std::uint64_t resubmitted = 0;  // returned to the pipeline after the neighbour was resolved
    std::uint64_t dropped = 0;
    std::uint64_t originated = 0;  // frames made by the control thread, by egress port
    std::uint64_t originate_failed = 0;
    std::array<std::uint64_t, routing::kDropCount> drops{};
};

}  // namespace posthaste::controlplane
