// SPDX-License-Identifier: BSD-3-Clause
// AckDelay: how long an acknowledgement may wait on a short path. It reads no clock.
//
// ngtcp2 waits for an eighth of a round trip at most, which is no time there. Each acknowledgement
// in a frame of its own wakes a router and the peer.
#pragma once

#include <algorithm>
#include <cstddef>

#include "tools/daemon/events.h"

namespace posthaste::link {

class AckDelay {
  public:
    // For the answer to a request. The peer allows 25 ms (max_ack_delay, RFC 9000, 18.2).
    static constexpr Duration kForAnswer = 15ms;
    // For further packets of a burst.
    static constexpr Duration kForBurst = 1ms;
    static constexpr std::size_t kPacketsMax = 32;

    // A packet has come. Returns when the acknowledgement is due.
    [[nodiscard]] Time received(Time now) {
        ++packets_;
        due_ = packets_ == 1 ? now + kForAnswer : std::min(due_, now + kForBurst);
        return packets_ < expected_ ? due_ : now;
    }

    // The next burst is expected to be as long as this one. A short one may have been all that the
    // sender's window allows: BBR has four packets while it measures the round trip.
    void acknowledged() {
        if (packets_ > 1) {
            expected_ = packets_ < kLongBurst ? 2 : std::min(packets_, kPacketsMax);
        }
        packets_ = 0;
    }

  private:
    static constexpr std::size_t kLongBurst = 8;

    std::size_t expected_ = kPacketsMax;
    std::size_t packets_ = 0;
    Time due_;
};

}  // namespace posthaste::link
