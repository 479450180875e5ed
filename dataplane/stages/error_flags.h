// SPDX-License-Identifier: BSD-3-Clause
// The flags of an error frame that tell its receiver whether to retry. Runs on the lcore, only for
// errors that pass the error rate limit.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/stages/capability_tables.h"

namespace posthaste::dataplane {

// Returns the unreachable, unsettled and final flags for the error to a dropped lane; 0 unless the
// frame is extended. `tables` may be null if no destination of the burst was looked up.
[[nodiscard]] std::uint16_t error_flags(const Burst& burst,
                                        unsigned lane,
                                        const ForwardingState& forwarding,
                                        const CapabilityTables* tables) noexcept;

}  // namespace posthaste::dataplane
