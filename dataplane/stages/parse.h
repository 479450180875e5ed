// SPDX-License-Identifier: BSD-3-Clause
// parse: checks the headers of each frame and fills its FrameView. Drops frames that are malformed
// or not for this port. Runs on the lcore.
#pragma once

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::dataplane {

// Control and neighbour frames are punted.
void parse(Burst& burst, const PortView& port) noexcept;

}  // namespace posthaste::dataplane
