// SPDX-License-Identifier: BSD-3-Clause
// A frame of a trace (controlplane/trace/frame_stream.h), for people and for OpenTelemetry.
#pragma once

#include <random>
#include <string>

#include "tools/ctl/text.h"

namespace posthaste::tools {

// The frame, then each router with the verdicts of its stages, then an empty line.
[[nodiscard]] std::string trace_text(const Json& frame);

// An ExportTraceServiceRequest of OTLP/JSON with one span for each hop. The spans are children of
// the frame's trace context. Without one, the first hop begins a new trace. `random` gives the ids.
[[nodiscard]] Json trace_spans(const Json& frame, std::mt19937_64& random);

}  // namespace posthaste::tools
