// SPDX-License-Identifier: BSD-3-Clause
#include "tools/daemon/events.h"

#include <algorithm>

namespace posthaste::link {

namespace {

ev_tstamp in_seconds(Duration time) {
    return std::chrono::duration<ev_tstamp>(std::max(time, Duration::zero())).count();
}

}  // namespace

void Timer::in(Duration time) {
    stop();
    ev_timer_set(&raw_, in_seconds(time), 0);
    ev_timer_start(EV_DEFAULT, &raw_);
}

void Timer::every(Duration time) {
    raw_.repeat = in_seconds(time);
    ev_timer_again(EV_DEFAULT, &raw_);
}

void DescriptorWatch::start(int fd, int events) {
    if (!ev_is_active(&raw_)) {
        ev_io_set(&raw_, fd, events);
        ev_io_start(EV_DEFAULT, &raw_);
    }
}

SignalWatch::SignalWatch(int signal, Callback callback)
    : Watcher(std::move(callback), Turn::timers) {
    ev_signal_set(&raw_, signal);
    ev_signal_start(EV_DEFAULT, &raw_);
}

ChildWatch::ChildWatch(int pid, Callback callback) : Watcher(std::move(callback), Turn::input) {
    ev_child_set(&raw_, pid, 0);
    ev_child_start(EV_DEFAULT, &raw_);
}

}  // namespace posthaste::link
