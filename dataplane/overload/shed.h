// SPDX-License-Identifier: BSD-3-Clause
// shed: drops messages that a receive queue has too many of. It must cost much less than
// forwarding, so it reads a few bytes of a frame and verifies nothing. Runs on the lcore.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/base/token_bucket.h"

namespace posthaste::dataplane {

// Messages of a lower class are shed first. Critical messages and all other frames are `kept`.
// Frames that are `spared` are kept too, and do not count as waiting, so no other frame is shed for
// them.
enum class ShedClass : std::uint8_t { low, normal, high, kept, spared };

// By the frame's priority alone; never `spared`.
[[nodiscard]] ShedClass shed_class_of(const rte_mbuf& frame) noexcept;

// Classifies the frames of one queue in their order, and spares those that are no sign of overload.
//
// A sender that waits for reports keeps a window of frames on their way, which may exceed any ring.
// Shedding them would gain nothing, since the sender slows down by itself when frames wait. Many
// such senders can still overload a queue, so only the one with most frames is spared. So is the
// receiver with most reports, which answer such a window.
class ShedClassifier {
  public:
    // A message of a higher priority ends the sparing of the sender for `ring_frames` frames.
    explicit ShedClassifier(std::uint32_t ring_frames) noexcept : ring_frames_(ring_frames) {}

    [[nodiscard]] ShedClass next(const rte_mbuf& frame) noexcept;

    // Call it when no frame waits.
    void restart() noexcept { *this = ShedClassifier(ring_frames_); }

  private:
    struct Vote {
        routing::AgentId leader{};
        std::uint32_t lead = 0;  // of its frames over those of all others
    };

    [[nodiscard]] bool leads(Vote& vote, const routing::AgentId& source) const noexcept;
    [[nodiscard]] bool spares(const routing::WireHeader& header, ShedClass of) noexcept;

    std::uint32_t ring_frames_;
    Vote senders_;
    Vote receivers_;
    ShedClass of_sender_ = ShedClass::kept;  // of the leading sender's last message
    std::uint32_t outranked_ = 0;            // for so many more frames
};

// Drops all live lanes, which must not be `kept`. Parses only those that answer() can answer with
// the tokens in `errors`.
void shed(Burst& burst, const PortView& port, routing::TokenBucket errors) noexcept;

}  // namespace posthaste::dataplane
