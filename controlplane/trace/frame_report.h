// SPDX-License-Identifier: BSD-3-Clause
// Recorded frames as JSON, for the answers of `trace` and `capture`.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/command/protocol.h"
#include "controlplane/trace/trace_host.h"
#include "dataplane/trace/recording.h"

namespace posthaste::controlplane {

// Ethernet with a tag, IPv4 with all options, UDP, and the longest Posthaste header.
inline constexpr std::uint32_t kTraceFrameBytes = 18 + 60 + 8 + routing::kHeaderBytesMax;
inline constexpr std::uint32_t kTraceRate = 1'000;  // frames a second, for each worker

// {bytes, type, kind: of a message:
// "request"|"answer"|"failure"|"part"|"report"|"probe"|"pack"|"message", flagged: it has the trace
// flag, source, destination, addressing, capability: the name in the frame, conversation, message:
// both in hexadecimal, request: the message id that a part answers, fragment: its index,
// traceparent}
// What the frame lacks is null. Without a Posthaste header, the type is "other".
[[nodiscard]] Json describe_frame(const dataplane::RecordedFrame& frame);

// Of describe_frame(): a text that is the same on all routers that the frame passes.
[[nodiscard]] std::string frame_identity(const Json& frame);

// {router, at_ns: since 1970, duration_ns, worker: null for the control thread, port, hop_limit,
// origin: "received"|"resubmitted"|"copied"|"control", verdict: "forwarded"|"answered"|"punted"|
// "dropped", reason|null: of the drop, egress|null, next_router|null, stages: {name: verdict}}
[[nodiscard]] Json describe_hop(const dataplane::RecordedFrame& frame, const TraceHost& host);

// {at_ns, port: its index, sent: it leaves there, bytes, comment: the verdict, data: hexadecimal}
[[nodiscard]] Json describe_captured(const dataplane::RecordedFrame& frame, const TraceHost& host);

}  // namespace posthaste::controlplane
