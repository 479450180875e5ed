// SPDX-License-Identifier: BSD-3-Clause
// DeferredCredit: one worker's additions to the ACK credit of busy receivers.
//
// All workers send to a busy provider, and its own frames are charged to the same cache line. While
// it has ample credit, a worker therefore adds up what several frames earn, and writes only the
// sum. The receiver has enough credit for the ACKs of all frames that the workers have deferred.
#pragma once

#include <array>
#include <cstdint>

#include "routing/limits/rate_limits.h"

namespace posthaste::routing {

class DeferredCredit {
  public:
    static constexpr std::uint32_t kFramesMax = 32;  // deferred for one receiver
    static constexpr std::uint32_t kAmpleBytes = RateLimits::kAckCreditMax / 2;

    // False: the caller must add() the credit.
    [[nodiscard]] bool defer(std::uint32_t agent_slot,
                             std::uint32_t bytes,
                             std::uint32_t now_ms) noexcept {
        Receiver& receiver = receivers_[agent_slot % receivers_.size()];
        if (receiver.agent_slot != agent_slot || receiver.frames_left == 0 ||
            receiver.seen_ms != now_ms) {
            return false;
        }
        --receiver.frames_left;
        receiver.bytes += bytes;
        return true;
    }

    // Writes the credit to the receiver's meter, together with what was deferred.
    void add(const RateLimits& limits,
             std::uint32_t agent_slot,
             std::uint32_t bytes,
             std::uint32_t now_ms) noexcept {
        Receiver& receiver = receivers_[agent_slot % receivers_.size()];
        if (receiver.agent_slot == agent_slot) {
            bytes += receiver.bytes;
            receiver = {};
        }
        if (limits.add_ack_credit(agent_slot, bytes) >= kAmpleBytes) {
            if (receiver.bytes != 0) {
                limits.add_ack_credit(receiver.agent_slot, receiver.bytes);
            }
            receiver = {agent_slot, now_ms, kFramesMax, 0};
        }
    }

  private:
    struct Receiver {
        std::uint32_t agent_slot = 0;
        // When its credit was ample. Later, it may have spent it, or another agent has the slot.
        std::uint32_t seen_ms = 0;
        std::uint32_t frames_left = 0;
        std::uint32_t bytes = 0;
    };

    std::array<Receiver, 128> receivers_{};
};

}  // namespace posthaste::routing
