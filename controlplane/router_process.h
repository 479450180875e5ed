// SPDX-License-Identifier: BSD-3-Clause
// The life of a process that runs a router: instance lock, policies, EAL, router, event loop. It
// may replace another process, and it serves again if its own replacement fails.
#pragma once

#include "controlplane/config/config.h"
#include "controlplane/event_loop.h"
#include "controlplane/options.h"

namespace posthaste::controlplane {

// Returns the exit code. With large tables it ends the process itself.
[[nodiscard]] int run_router(const Options& options,
                             const Config& config,
                             const SignalSource& signals);

}  // namespace posthaste::controlplane
