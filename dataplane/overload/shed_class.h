// SPDX-License-Identifier: BSD-3-Clause
// Classifies frames for shedding. Under overload this runs for every frame that arrives, so it
// reads a few bytes of each and verifies nothing. Runs on the lcore.
#pragma once

#include <rte_mbuf_core.h>

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/burst/lane_mask.h"
#include "dataplane/stages/priority_cap.h"
#include "routing/frame/message.h"

namespace posthaste::dataplane {

// Messages of a lower class are shed first. `kept`: never shed; critical messages, and frames that
// are not messages. `spared`: never shed and not counted in the backlog's size, so these frames
// cause no other frame to be shed.
enum class ShedClass : std::uint8_t { low, normal, high, kept, spared };

// Classifies by the frame's priority alone; never returns ShedClass::spared.
[[nodiscard]] ShedClass shed_class_of(const rte_mbuf& frame) noexcept;

// The header of a frame that looks like a message; null for all others.
[[nodiscard]] const routing::WireHeader* apparent_message(const rte_mbuf& frame) noexcept;

// The result of classifying one frame. For a message it is bit_of(its ShedClass), ORed with the
// header flags `acknowledge` and `report`. For other frames it is 0. For any frame of
// ShedClass::spared it is just that class's bit.
enum class ShedMark : std::uint8_t {};

[[nodiscard]] constexpr unsigned bit_of(ShedClass of) noexcept {
    return 1U << static_cast<unsigned>(of);
}

// Returns a bit for each of the kBurstMax ShedMarks at `marks`, set if that mark has `bit`.
[[nodiscard]] inline LaneMask lanes_marked(const ShedMark* marks, unsigned bit) noexcept {
    std::uint64_t lanes = 0;
    for (unsigned at = 0; at < kBurstMax; at += 16) {
        const __m128i some = _mm_loadu_si128(reinterpret_cast<const __m128i*>(marks + at));
        const int set = _mm_movemask_epi8(_mm_slli_epi16(some, 7 - std::countr_zero(bit)));
        lanes |= std::uint64_t{static_cast<std::uint32_t>(set)} << at;
    }
    return LaneMask(lanes);
}

// Whether a classified message wants an error frame. The classifier stores the message's flags in
// the mbuf, in place of the RSS hash.
[[nodiscard]] inline bool asks_for_error(const rte_mbuf& frame) noexcept {
    return (frame.hash.usr & routing::flag::want_error) != 0;
}

// Classifies the frames of one receive queue in order, and exempts from shedding (spares) those
// that are no sign of overload.
//
// A sender that waits for ACKs keeps a window of frames in flight, which may exceed any ring.
// Shedding them would gain nothing, since the sender slows down by itself when frames are queued.
// Many such senders can still overload a queue, so only the sender with the most frames is spared.
// The receiver that sends the most ACKs is spared too, since its ACKs answer such a window.
class ShedClassifier {
  public:
    static constexpr std::uint32_t kRememberedMs = 5'000;

    // `ring_frames`: capacity of the receive ring. The sender that is exempt from shedding loses
    // its exemption for that many frames whenever another sender's message has a higher ShedClass.
    explicit ShedClassifier(std::uint32_t ring_frames) noexcept : ring_frames_(ring_frames) {}

    // Writes a ShedMark for each of at most kBurstMax frames. `marks` must have room for kBurstMax.
    // A message whose priority exceeds its sender's priority cap gets the class of the cap.
    void classify(std::span<rte_mbuf* const> frames,
                  ShedMark* marks,
                  const SenderCaps& senders,
                  std::uint32_t now_ms) noexcept;

    // The highest class of a message in the kRememberedMs before the last call of classify().
    [[nodiscard]] ShedClass highest() const noexcept {
        return static_cast<ShedClass>(std::bit_width(recent_ >> 1));
    }

    // The lowest class of a message in the same period as for highest(); `kept` if there is none.
    [[nodiscard]] ShedClass lowest() const noexcept {
        return static_cast<ShedClass>(std::countr_zero(recent_ | bit_of(ShedClass::kept)));
    }

    // Call when the backlog is empty. Forgets which sender and receiver are exempt from shedding.
    // Does not change highest().
    void restart() noexcept;

  private:
    struct Vote {
        routing::AgentId leader{};
        std::uint32_t lead = 0;  // Boyer-Moore majority count: leader's frames minus all others
    };

    using Headers = std::array<const routing::WireHeader*, kBurstMax>;

    void remember(LaneMask all, const ShedMark* marks, std::uint32_t now_ms) noexcept;
    [[nodiscard]] LaneMask of_leader(Vote& vote,
                                     LaneMask lanes,
                                     const Headers& headers) const noexcept;
    [[nodiscard]] LaneMask of_spared_agents(LaneMask all,
                                            const ShedMark* marks,
                                            const Headers& headers) noexcept;

    std::uint32_t ring_frames_;
    Vote senders_;
    Vote receivers_;
    ShedClass of_sender_ = ShedClass::kept;  // class of the dominant sender's last message
    std::uint32_t outranked_ = 0;            // frames until the dominant sender is exempt again
    unsigned recent_ = 0;                    // mask of the classes seen within kRememberedMs
    // When each class was last seen.
    std::array<std::uint32_t, static_cast<std::size_t>(ShedClass::spared)> seen_ms_{};
};

}  // namespace posthaste::dataplane
