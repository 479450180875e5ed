// SPDX-License-Identifier: BSD-3-Clause
// A frame that waits in the control thread.
#pragma once

#include <cstdint>

#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

struct HeldFrame {
    std::uint64_t handle = 0;   // chosen by the caller, e.g. the address of an mbuf
    std::uint16_t ingress = 0;  // port index, for the caller
    std::uint16_t adjacency = routing::kNoAdjacency;
    std::uint32_t lifetime_ms = 0;  // rest of the lifetime at hold(); 0: the default
    std::uint64_t held_at_ms = 0;   // set by hold()
    routing::AgentId source{};
};

}  // namespace posthaste::controlplane
