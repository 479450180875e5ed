// SPDX-License-Identifier: BSD-3-Clause
// The step of the fast path for priority caps. It must behave like stages/priority_cap.h.
#pragma once

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

// Lowers each message's priority to its tenant's cap. For lanes that the stage will not see.
void cap_sender_priorities(const FastBurst& fast, LaneMask lanes) noexcept;

}  // namespace posthaste::dataplane
