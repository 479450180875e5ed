// SPDX-License-Identifier: BSD-3-Clause
// The commands `trace` and `capture`: their options and their start. frame_stream.h describes the
// answers.
#pragma once

#include <array>

#include "controlplane/command/command_tree.h"
#include "controlplane/trace/tracing.h"

namespace posthaste::controlplane {

// The options of both commands, followed by those of one.
template <typename... Own>
constexpr auto frame_options(const Own&... own) {
    return std::array{
        Parameter{"agent",
                  ValueKind::agent,
                  Need::optional,
                  "Only frames from or to this id. A message to a capability does not name its "
                  "provider."},
        Parameter{"capability",
                  ValueKind::name,
                  Need::optional,
                  "Only messages addressed to this capability, or to an id with this capability in "
                  "the header. Replies carry no capability."},
        Parameter{"port",
                  ValueKind::port,
                  Need::optional,
                  "Only frames received on this port; with capture --sent, also frames transmitted "
                  "on it."},
        Parameter{"drop",
                  ValueKind::reason,
                  Need::optional,
                  "Only frames dropped with this reason or error; any matches all drops."},
        Parameter{"flagged",
                  ValueKind::flag,
                  Need::optional,
                  "Only frames with the trace flag. A trace follows them through the cluster."},
        Parameter{"seconds", ValueKind::count, Need::optional, "Duration. Default: no limit."},
        Parameter{"write",
                  ValueKind::file,
                  Need::optional,
                  "File that posthastectl writes. Default: standard output."},
        own...};
}

inline constexpr std::array kTraceOptions =
    frame_options(Parameter{"count",
                            ValueKind::count,
                            Need::optional,
                            "Frames to show. Default: 10; with --seconds no limit."},
                  Parameter{"otlp",
                            ValueKind::flag,
                            Need::optional,
                            "posthastectl prints a line of OTLP/JSON for each frame, with an "
                            "OpenTelemetry span for each router."});

inline constexpr std::array kCaptureOptions = frame_options(
    Parameter{"count", ValueKind::count, Need::optional, "Frames to capture. Default: no limit."},
    Parameter{"bytes",
              ValueKind::count,
              Need::optional,
              "Bytes to capture per frame (snapshot length). Default: all."},
    Parameter{"sent",
              ValueKind::flag,
              Need::optional,
              "Also capture transmitted frames, except copies made by mirror policies."});

// full: too many traces and captures run.
[[nodiscard]] Reply begin_trace(Tracing& tracing, const Arguments& arguments);
[[nodiscard]] Reply begin_capture(Tracing& tracing, const Arguments& arguments);

}  // namespace posthaste::controlplane
