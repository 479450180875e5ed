// SPDX-License-Identifier: BSD-3-Clause
// FrameStream: the answers of one `trace` or `capture`. Control thread only.
//
// The first answer comes when the workers record: {router, ports: [names], frame_bytes: so much of
// a frame is kept, silent: [routers of the cluster that take no part]}.
// All others are {frames: [...], lost: frames that matched and were not recorded, since the start}.
// They also come without frames, five times a second. A frame of a capture is describe_captured()
// with capability: as CapabilityNames::addressed(), or null. A frame of a trace is describe_frame()
// after CapabilityNames::complete(), with hops: [describe_hop()].
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "controlplane/command/streaming_reply.h"
#include "controlplane/trace/capability_names.h"
#include "controlplane/trace/remote_hops.h"
#include "dataplane/trace/recording.h"

namespace posthaste::controlplane {

class FrameStream final : public StreamingReply {
  public:
    enum class Kind : std::uint8_t { trace, capture };

    // `tracing` must have a place. `seconds` 0: no time limit.
    FrameStream(Tracing& tracing,
                Kind kind,
                const dataplane::RecordingOptions& options,
                unsigned seconds);
    ~FrameStream() override;

    [[nodiscard]] std::optional<Answer> next() override;

    [[nodiscard]] bool is_endless() const override { return true; }

    [[nodiscard]] bool waits_for_reader() const override { return true; }

  private:
    // A traced frame that waits for the reports of other routers, or behind one that does.
    struct Waiting {
        std::uint64_t due_ms;
        Json frame;
    };

    [[nodiscard]] std::optional<Answer> start(std::uint64_t now_ms);
    [[nodiscard]] Json take_traced(std::uint64_t now_ms);
    [[nodiscard]] Json take_captured();

    Tracing& tracing_;
    const dataplane::RecordingOptions options_;
    const unsigned seconds_;
    const std::uint64_t asked_ms_;
    CapabilityNames names_;
    std::optional<RemoteHops> remote_;  // only for a trace
    std::shared_ptr<dataplane::Recording> recording_;
    std::deque<Waiting> waiting_;
    std::optional<std::uint64_t> started_ms_;
    std::uint64_t answered_ms_ = 0;
    std::int64_t given_ = 0;  // frames
};

}  // namespace posthaste::controlplane
