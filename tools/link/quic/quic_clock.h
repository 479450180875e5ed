// SPDX-License-Identifier: BSD-3-Clause
// QuicClock: the time that ngtcp2 sees. It leaves outages out, and reads no clock.
//
// After an outage of minutes, ngtcp2 would wait as long again for its next probe. It would also
// take the outage for a round trip.
#pragma once

#include <algorithm>
#include <optional>

#include "tools/daemon/events.h"

namespace posthaste::link {

class QuicClock {
  public:
    // It is read at least this often, unless this process is paused.
    static constexpr Duration kStepMax = 2500ms;

    explicit QuicClock(Time now) : read_at_(now), time_(now) {}

    [[nodiscard]] Time read(Time now) {
        time_ =
            std::min(time_ + std::min(now - read_at_, kStepMax), stop_at_.value_or(Time::max()));
        read_at_ = now;
        return time_;
    }

    // It runs for one more round trip, so that the last packet seems to have taken that long.
    void stop(Duration round_trip, Time now) { stop_at_ = read(now) + round_trip; }

    void resume(Time now) {
        time_ = read(now);
        stop_at_.reset();
    }

    [[nodiscard]] bool is_stopped() const { return stop_at_.has_value(); }

  private:
    Time read_at_;
    Time time_;
    std::optional<Time> stop_at_;
};

}  // namespace posthaste::link
