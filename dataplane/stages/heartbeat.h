// SPDX-License-Identifier: BSD-3-Clause
// heartbeat: renews the sender's lease, stores the load that it reports, and turns the frame into
// the acknowledgement in place, which says if the router shuts down or is not well. Runs on
// the lcore.
#pragma once

#include <array>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/tx_backlog.h"
#include "routing/lookup/fib.h"

namespace posthaste::dataplane {

using IntervalTlv = std::array<std::uint8_t, routing::kTlvHeadBytes + sizeof(std::uint32_t)>;

// For the ack of an extended heartbeat.
[[nodiscard]] inline IntervalTlv interval_tlv(std::uint32_t heartbeat_ms) noexcept {
    IntervalTlv tlv{};
    routing::TlvWriter(tlv).put_u32(routing::Tlv::heartbeat_ms, heartbeat_ms);
    return tlv;
}

// Records a heartbeat and the load in its payload, unless it repeats the last one.
void renew_lease(routing::Fib& fib,
                 std::uint32_t agent_slot,
                 const routing::WireHeader& header,
                 std::span<const std::uint8_t> payload,
                 std::uint32_t now_ms) noexcept;

// Heartbeats become `finished`. If the backlog is full they are dropped as tx_full, but the lease
// is renewed. Runs after source_check(). `tx` is indexed by port.
void heartbeat(Burst& burst,
               const ForwardingState& forwarding,
               routing::Fib& fib,
               std::span<TxBacklog> tx) noexcept;

}  // namespace posthaste::dataplane
