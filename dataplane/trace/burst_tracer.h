// SPDX-License-Identifier: BSD-3-Clause
// BurstTracer: follows one burst through the pipeline, and writes its frames into the active traces
// and captures (recordings).
//
// It lives on the lcore's stack, and only while there are recordings. It reads the burst's frame
// masks after each stage, so stages know nothing of it. A frame is copied before the pipeline
// changes it. If a recording takes dropped frames only, the frame is copied when it is dropped.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/burst/forwarding_state.h"
#include "dataplane/burst/stage_timer.h"
#include "dataplane/trace/recording.h"

namespace posthaste::dataplane {

class BurstTracer final : public StageObserver {
  public:
    // Call it before the first stage. Sets Burst::traced.
    BurstTracer(Burst& burst, const ForwardingState& forwarding, unsigned worker) noexcept;

    // Whether a trace or capture needs to know what the stages do with a frame of this burst.
    [[nodiscard]] bool follows_stages() const noexcept { return followed_.any(); }

    void after(Stage stage) noexcept override;
    // Completes and commits the records. Call it after the last stage, while the outgoing frames
    // are still in the transmit backlogs.
    void finish() noexcept;

  private:
    // The frames of this burst that one trace or capture has recorded, and their records.
    struct Taken {
        LaneMask lanes;
        std::array<FrameRecord*, kBurstMax> record;
    };

    void take(unsigned recording, LaneMask lanes) noexcept;
    void complete(FrameRecord& record, unsigned lane) const noexcept;

    const Burst& burst_;
    const ForwardingState& forwarding_;
    const unsigned worker_;
    LaneMask followed_;  // frames that are recorded, or will be if they are dropped
    LaneMask dropped_;   // Burst::dropped as of the previous stage
    LaneMask undecided_;
    std::array<LaneMask, kStageCount> entered_;  // the frames that entered each stage
    std::array<const routing::FibEntry*, kBurstMax> looked_up_;
    std::array<Taken, kRecordingsMax> taken_;
};

// Adds the dropped and the sent copies of pub/sub frames to the active traces and captures. The
// reader sees them only after BurstTracer::finish().
void record_copies(const Burst& copies,
                   const ForwardingState& forwarding,
                   unsigned worker) noexcept;

// Adds a frame that is not part of a burst to each trace or capture whose filter it matches, and
// makes it visible to the reader.
void record_frame(const ForwardingState& forwarding,
                  unsigned writer,
                  const FrameSegments& frame,
                  const FrameRecord& record,
                  std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
