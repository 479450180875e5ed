// SPDX-License-Identifier: BSD-3-Clause
// HearingWatch: notices that the port of a master sends, but receives nothing. Pure.
//
// VRRP does not notice that, since backups are silent. So each backup answers an advertisement with
// a poll: a probe for the shared address (RFC 5227, RFC 4862), sent to the master alone. A master
// whose polls have stopped together with all other frames is deaf. It waits for longer than the
// interval of heartbeats, so that one agent is enough to show that only the backups have gone.
// A master that is deaf from its start gets no poll. It learns of them over the management network.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "controlplane/neighbours/neighbour_frames.h"

namespace posthaste::controlplane {

[[nodiscard]] FrameBytes make_poll(const LinkSide& link,
                                   const routing::Mac& master,
                                   const routing::IpAddress& shared);
[[nodiscard]] bool is_poll(std::span<const std::uint8_t> frame,
                           std::uint16_t vlan,
                           const routing::IpAddress& shared) noexcept;

class HearingWatch {
  public:
    static constexpr std::uint64_t kSilenceMs = 1'150;  // and at least kIntervals
    static constexpr std::uint64_t kIntervals = 3;

    struct Seen {
        std::uint64_t frames_received = 0;  // by the port, since the start
        std::uint32_t interval_ms = 0;      // of advertisements
        bool is_master = false;
        bool may_give_up = false;  // another router runs
    };

    void note_poll(std::uint64_t now_ms) noexcept { polled_ms_ = now_ms; }

    // A backup says that it polls. Its first poll may still be on the way.
    void note_reported_poll(std::uint64_t now_ms) noexcept {
        if (!expects_polls_) {
            polled_ms_ = now_ms;
            silent_ms_ = 0;
        }
    }

    void advance(const Seen& seen, std::uint64_t now_ms) noexcept;

    // It lasts until the next frame, or until no other router is left.
    [[nodiscard]] bool is_deaf() const noexcept { return is_deaf_; }

  private:
    std::optional<std::uint64_t> polled_ms_;
    std::uint64_t frames_received_ = 0;
    std::uint64_t heard_ms_ = 0;
    std::uint64_t advanced_ms_ = 0;
    std::uint64_t silent_ms_ = 0;
    bool expects_polls_ = false;
    bool is_deaf_ = false;
};

}  // namespace posthaste::controlplane
