// SPDX-License-Identifier: BSD-3-Clause
// The flags of an error frame that tell its receiver whether to retry. Runs on the lcore, only for
// errors that pass the error rate limit.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/frame/answer_flags.h"

namespace posthaste::dataplane {

// Why this router may not know all providers of the capability that the frame is addressed to.
[[nodiscard]] routing::Missing missing_for(const Burst& burst,
                                           unsigned lane,
                                           const ForwardingState& forwarding) noexcept;

// Returns the routing::answer_flag bits (unreachable, unsettled, final) for the error response to
// the dropped frame at index `lane`; 0 if that frame lacks the `extended` flag. `tables` may be
// null if no destination of the burst was looked up.
[[nodiscard]] std::uint16_t error_flags(const Burst& burst,
                                        unsigned lane,
                                        const ForwardingState& forwarding,
                                        const CapabilityTables* tables) noexcept;

}  // namespace posthaste::dataplane
