// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/clock.h"

#include <algorithm>
#include <boost/intrusive/set.hpp>

namespace posthaste::sim {

namespace {

constinit Time present = 1'000 * kSecond;  // no host runs a program in the instant of its start
bool is_stopped = false;
boost::intrusive::multiset<Timer, boost::intrusive::constant_time_size<false>> timers;

}  // namespace

Time now() noexcept {
    return present;
}

timeval wall_time_of(Time time) noexcept {
    return {static_cast<time_t>((time + kWallAhead) / kSecond),
            static_cast<suseconds_t>(time % kSecond / kMicrosecond)};
}

Dice& dice() {
    static Dice of_run(0);
    return of_run;
}

void run_clock(Time end) {
    for (is_stopped = false; !is_stopped;) {
        if (timers.empty() || timers.begin()->at_ > end) {
            present = end;
            return;
        }
        Timer& due = *timers.begin();
        present = std::exchange(due.at_, kNever);
        due.unlink();
        due.action_();
    }
}

void stop_clock() noexcept {
    is_stopped = true;
}

void Timer::set(Time at) {
    unlink();
    at_ = std::max(at, present);
    if (at != kNever) {
        timers.insert(*this);
    }
}

void Timer::set_at_latest(Time at) {
    if (at < at_) {
        set(at);
    }
}

}  // namespace posthaste::sim
