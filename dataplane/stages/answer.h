// SPDX-License-Identifier: BSD-3-Clause
// answer: turns a dropped frame into an error frame for its sender, in place, if the sender asked
// for errors. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/base/sender_shares.h"

namespace posthaste::dataplane {

struct CapabilityTables;

// Sets `answered`. If the sender's share of the port's error rate is used up or its backlog `tx` is
// full, sets `answer_refused` instead. Errors leave through the ingress port. `tables` may be null
// if no destination of the burst was looked up.
void answer(Burst& burst,
            const ForwardingState& forwarding,
            const CapabilityTables* tables,
            routing::FairRate& rate,
            TxBacklog& tx) noexcept;

// For one dropped lane, whose place in the backlog is reserved. Sets `answered`.
void turn_into_error(Burst& burst,
                     unsigned lane,
                     std::span<const std::uint8_t> tlvs,
                     std::uint16_t reasons) noexcept;

// Turns a request into its answer, in place, which leaves through the ingress port. Drops the lane
// as tx_full if the backlog `tx` of that port is full. `tlvs` are left out if the request has no
// room for them.
void answer_request(Burst& burst,
                    unsigned lane,
                    routing::Type type,
                    TxBacklog& tx,
                    std::span<const std::uint8_t> tlvs = {},
                    std::uint16_t reasons = 0) noexcept;

}  // namespace posthaste::dataplane
