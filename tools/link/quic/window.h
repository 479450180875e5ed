// SPDX-License-Identifier: BSD-3-Clause
// Window: how much the peer of a stream may send ahead. It reads no clock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "tools/daemon/events.h"
#include "tools/link/quic/memory.h"

namespace posthaste::link {

class Window {
  public:
    Window(std::shared_ptr<Share> share, Time now)
        : allowance_(std::move(share)), measured_from_(now) {}

    [[nodiscard]] std::size_t bytes() const { return allowance_.bytes(); }

    // See Allowance::cover().
    [[nodiscard]] bool cover(std::size_t held) { return held <= bytes() || allowance_.cover(held); }

    // The program has taken bytes. Returns how many more the peer may send.
    [[nodiscard]] std::size_t consume(std::size_t count, Duration round_trip, Time now) {
        consumed_ += count;
        since_review_ += count;
        if (consumed_ >= bytes()) {
            if (now - measured_from_ < kRoundTrips * round_trip) {
                allowance_.grow();
            }
            measured_from_ = now;
            consumed_ = 0;
        }
        granted_ -= count;
        const std::size_t more = bytes() - std::min(bytes(), granted_);
        granted_ += more;
        return more;
    }

    // Gives back what it has not used since the last call, and what other peers lack.
    void review(std::size_t held) {
        const std::size_t used = std::exchange(since_review_, 0);
        allowance_.shrink_to(
            std::max(held, allowance_.exceeds_share() ? std::min(used, bytes() / 2) : used));
    }

  private:
    // It grows if it is consumed within so many round trips. After a loss it must last for three.
    static constexpr int kRoundTrips = 4;

    Allowance allowance_;
    std::size_t granted_ =
        kStreamBytes;           // and not consumed; it may exceed a window that has shrunk
    std::size_t consumed_ = 0;  // since `measured_from_`
    Time measured_from_;
    std::size_t since_review_ = 0;
};

}  // namespace posthaste::link
