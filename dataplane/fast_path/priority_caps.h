// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path for priority caps. It must behave like stages/priority_cap.h.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Lowers each message's priority to the cap of its sender's tenant. Only for messages that will not
// pass through the slow path's stage for priority caps.
void cap_sender_priorities(const FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
