// SPDX-License-Identifier: BSD-3-Clause
// The flags of an error frame that tell its receiver whether to try again. Runs on the lcore, only
// for errors that the rate limit lets pass.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/stages/capability_tables.h"

namespace posthaste::dataplane {

// The flags unreachable, unsettled and final of a dropped lane that will be answered. 0 unless the
// frame is extended. `tables` may be null if no destination of the burst was looked up.
[[nodiscard]] std::uint16_t error_flags(const Burst& burst,
                                        unsigned lane,
                                        const ForwardingState& forwarding,
                                        const CapabilityTables* tables) noexcept;

}  // namespace posthaste::dataplane
