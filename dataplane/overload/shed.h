// SPDX-License-Identifier: BSD-3-Clause
// shed: drops messages that a receive queue has too many of. It must cost much less than
// forwarding, so it reads a few bytes of a frame and verifies nothing. Runs on the lcore.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/base/token_bucket.h"

namespace posthaste::dataplane {

// Messages of a lower class are shed first. Critical messages and all other frames are `kept`.
enum class ShedClass : std::uint8_t { low, normal, high, kept };

[[nodiscard]] ShedClass shed_class_of(const rte_mbuf& frame) noexcept;

// Drops all live lanes, which must not be `kept`. Parses only those that answer() can answer with
// the tokens in `errors`.
void shed(Burst& burst, const PortView& port, routing::TokenBucket errors) noexcept;

}  // namespace posthaste::dataplane
