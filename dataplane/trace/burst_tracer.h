// SPDX-License-Identifier: BSD-3-Clause
// BurstTracer: follows one burst through the pipeline, and writes its frames into the recordings.
//
// It lives on the lcore's stack, and only while there are recordings. It reads the lane masks after
// each stage, so stages know nothing of it. A frame is copied before the pipeline changes it. If a
// recording takes dropped frames only, the frame is copied when it is dropped.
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

    // False: no recording needs the verdicts of this burst.
    [[nodiscard]] bool follows_stages() const noexcept { return followed_.any(); }

    void after(Stage stage) noexcept override;
    // Call it after the pipeline, while sent frames are still in the backlogs.
    void finish() noexcept;

  private:
    // The records that this burst has added to one recording, by lane.
    struct Taken {
        LaneMask lanes;
        std::array<FrameRecord*, kBurstMax> record;
    };

    void take(unsigned recording, LaneMask lanes) noexcept;
    void complete(FrameRecord& record, unsigned lane) const noexcept;

    const Burst& burst_;
    const ForwardingState& forwarding_;
    const unsigned worker_;
    LaneMask followed_;  // lanes that are recorded, or will be if they are dropped
    LaneMask dropped_;   // Burst::dropped as of the previous stage
    LaneMask undecided_;
    std::array<LaneMask, kStageCount> entered_;  // the lanes that entered each stage
    std::array<const routing::FibEntry*, kBurstMax> looked_up_;
    std::array<Taken, kRecordingsMax> taken_;
};

// Records the dropped and the sent copies of multicast frames. BurstTracer::finish() commits them.
void record_copies(const Burst& copies,
                   const ForwardingState& forwarding,
                   unsigned worker) noexcept;

// Records and commits a frame that is not part of a burst.
void record_frame(const ForwardingState& forwarding,
                  unsigned writer,
                  const FrameSegments& frame,
                  const FrameRecord& record,
                  std::uint32_t now_ms) noexcept;

}  // namespace posthaste::dataplane
