// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/hearing_watch.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

FrameBytes make_poll(const LinkSide& link,
                     const routing::Mac& master,
                     const routing::IpAddress& shared) {
    // Made as a probe to all hosts, since IPv6 allows no other destination address in it.
    FrameBytes probe = make_request(link, {{}, shared.family}, shared, nullptr);
    std::ranges::copy(master.bytes, probe.begin());
    return probe;
}

bool is_poll(std::span<const std::uint8_t> frame,
             std::uint16_t vlan,
             const routing::IpAddress& shared) noexcept {
    const auto message = parse_neighbour_frame(frame, vlan);
    return message &&
           (message->kind == NeighbourMessageKind::arp_request ||
            message->kind == NeighbourMessageKind::solicitation) &&
           !message->frame_destination.is_group() &&
           message->source == routing::IpAddress{{}, shared.family} && message->target == shared;
}

void HearingWatch::advance(const Seen& seen, std::uint64_t now_ms) noexcept {
    // One pause of this router is no silence, but a series of pauses without any frame is.
    constexpr std::uint64_t kStepMaxMs = kSilenceMs / 5;
    silent_ms_ += std::min(now_ms - std::exchange(advanced_ms_, now_ms), kStepMaxMs);
    if (std::exchange(frames_received_, seen.frames_received) != seen.frames_received) {
        heard_ms_ = now_ms;
        silent_ms_ = 0;
    }
    const std::uint64_t polls_ms = kIntervals * seen.interval_ms;
    if (!seen.may_give_up || (!seen.is_master && !is_deaf_)) {
        polled_ms_.reset();
    }
    expects_polls_ = polled_ms_ && *polled_ms_ + polls_ms >= heard_ms_;
    is_deaf_ = expects_polls_ && silent_ms_ >= std::max(kSilenceMs, polls_ms);
}

}  // namespace posthaste::controlplane
