// SPDX-License-Identifier: BSD-3-Clause
// source_check: drops frames on edge ports whose source agent is not registered at the address they
// come from. Runs on the lcore.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::dataplane {

// Messages are checked as strictly as the port's `source_check` says. Heartbeats are always checked
// fully. One whose agent is registered elsewhere is punted: only the control thread can find out
// whether another process has the id. Runs after lookup().
void source_check(Burst& burst, const ForwardingState& forwarding) noexcept;

}  // namespace posthaste::dataplane
