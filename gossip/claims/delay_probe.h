// SPDX-License-Identifier: BSD-3-Clause
// DelayProbe: measures the round trip of a busy session. Changes that wait in the buffers of a slow
// link cause no gap in the versions, so only this shows that they are late. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace posthaste::gossip::claims {

class DelayProbe {
  public:
    static constexpr std::uint64_t kDelayedMs = 1'000;

    // True: send an echo request now. A quiet session has no queue, and is not probed.
    [[nodiscard]] bool note_bytes(std::size_t bytes, std::uint64_t now_ms) noexcept {
        bytes_ += bytes;
        if (sent_ms_ || (!was_slow_ && (bytes_ < kBusyBytes || now_ms < next_ms_))) {
            return false;
        }
        sent_ms_ = now_ms;
        bytes_ = 0;
        return true;
    }

    void note_reply(std::uint64_t now_ms) noexcept {
        was_slow_ = is_overdue(now_ms) && bytes_ >= kBusyBytes;
        sent_ms_.reset();
        next_ms_ = now_ms + kDelayedMs / 2;
    }

    // Whether the peer's messages are queued for kDelayedMs.
    [[nodiscard]] bool is_delayed(std::uint64_t now_ms) const noexcept {
        return was_slow_ || (is_overdue(now_ms) && bytes_ >= kBusyBytes);
    }

  private:
    static constexpr std::size_t kBusyBytes = 8'192;

    [[nodiscard]] bool is_overdue(std::uint64_t now_ms) const noexcept {
        return sent_ms_ && now_ms >= *sent_ms_ + kDelayedMs;
    }

    std::optional<std::uint64_t> sent_ms_;  // of the request that has no reply yet
    std::uint64_t next_ms_ = 0;             // the earliest time of the next one
    std::size_t bytes_ = 0;                 // received since the last one
    bool was_slow_ = false;                 // the last round trip
};

}  // namespace posthaste::gossip::claims
