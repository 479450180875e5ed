// SPDX-License-Identifier: BSD-3-Clause
// shed: drops the surplus messages of an overloaded receive queue. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/counters.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/overload/shed_class.h"
#include "routing/base/sender_shares.h"

namespace posthaste::dataplane {

// Sheds messages of one port that ShedClassifier has seen: counts and frees them without reading
// their bytes. `frames` must not be empty. Returns false and does nothing if `may_answer` is set
// and a sender asks for an error frame; use shed() then.
[[nodiscard]] bool shed_in_bulk(std::span<rte_mbuf* const> frames,
                                std::uint16_t port,
                                bool may_answer,
                                WorkerCounters& worker) noexcept;

// Drops all remaining frames of the burst, none of which may be ShedClass::kept. Parses only as
// many frames as the rate limiter `errors` has tokens for, so that answer() can send their error
// frames.
void shed(Burst& burst, const PortView& port, routing::FairRate& errors) noexcept;

}  // namespace posthaste::dataplane
