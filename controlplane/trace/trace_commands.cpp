// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/trace_commands.h"

#include <algorithm>

#include "controlplane/command/drop_choice.h"
#include "controlplane/trace/frame_report.h"
#include "controlplane/trace/frame_stream.h"
#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

namespace {

constexpr unsigned kTraceCountDefault = 10;
constexpr std::uint32_t kTaggedEthernetBytes = 18;
constexpr std::size_t kRecordingRingBytes = 1U << 20;

dataplane::FrameFilter frame_filter_of(const Arguments& arguments, const TraceHost& host) {
    dataplane::FrameFilter filter{.flagged = arguments.has("flagged")};
    if (arguments.has("agent")) {
        filter.agent = arguments.agent("agent");
    }
    if (arguments.has("capability")) {
        filter.set_capability(arguments.text("capability"));
    }
    if (arguments.has("port")) {
        const std::vector<std::string> ports = host.ports();
        filter.port = static_cast<std::uint16_t>(std::ranges::find(ports, arguments.text("port")) -
                                                 ports.begin());
    }
    if (const auto choice = drop_choice_of(arguments.text("drop"))) {
        filter.drop = choice->reason;
        filter.error = choice->error;
    }
    return filter;
}

Reply begin_frame_stream(Tracing& tracing,
                         const Arguments& arguments,
                         FrameStream::Kind kind,
                         dataplane::RecordingOptions options) {
    if (arguments.has("write") || arguments.has("otlp")) {
        return {refuse(code::usage, "--write FILE and --otlp are options of posthastectl")};
    }
    if (arguments.has("capability") && !routing::is_capability_name(arguments.text("capability"))) {
        return {
            refuse(code::usage, "--capability needs the name of a capability, as in vision/ocr")};
    }
    if (!tracing.has_place()) {
        return {refuse(code::full,
                       std::to_string(Tracing::kOwnMax) +
                           " traces and captures are already running; stop one of them")};
    }
    options.filter = frame_filter_of(arguments, tracing.host());
    // Path tests are so frequent that a trace would show little else.
    options.filter.path_tests = kind == FrameStream::Kind::capture || arguments.has("drop");
    options.workers = tracing.host().workers();
    if (arguments.has("count")) {
        options.count = arguments.number("count", 1);
    }
    const std::size_t slots =
        kRecordingRingBytes / (sizeof(dataplane::FrameRecord) + options.frame_bytes);
    options.slots =
        static_cast<std::uint32_t>(std::min(slots, static_cast<std::size_t>(options.count)));
    return {Json(),
            std::make_unique<FrameStream>(tracing, kind, options, arguments.number("seconds", 0))};
}

}  // namespace

Reply begin_trace(Tracing& tracing, const Arguments& arguments) {
    return begin_frame_stream(tracing,
                              arguments,
                              FrameStream::Kind::trace,
                              {.count = arguments.has("seconds") ? INT64_MAX : kTraceCountDefault,
                               .frame_bytes = kTraceFrameBytes,
                               .rate = kTraceRate,
                               .through_stages = true});
}

Reply begin_capture(Tracing& tracing, const Arguments& arguments) {
    if (arguments.has("sent") && arguments.has("drop")) {
        return {refuse(code::usage, "'capture' takes --sent or --drop, and not both")};
    }
    const std::uint32_t whole = tracing.host().largest_mtu() + kTaggedEthernetBytes;
    return begin_frame_stream(tracing,
                              arguments,
                              FrameStream::Kind::capture,
                              {.frame_bytes = std::min(arguments.number("bytes", whole), whole),
                               .sent = arguments.has("sent")});
}

}  // namespace posthaste::controlplane
