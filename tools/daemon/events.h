// SPDX-License-Identifier: BSD-3-Clause
// The event loop, libev, as objects that stop watching when they are destroyed.
//
// A callback may destroy its own watcher, if it touches nothing of it afterwards.
#pragma once

#include <ev.h>

#include <chrono>
#include <functional>

namespace posthaste::link {

using Clock = std::chrono::steady_clock;  // CLOCK_MONOTONIC, as the client library's
using Time = Clock::time_point;
using Duration = Clock::duration;
using Callback = std::function<void()>;
using std::chrono_literals::operator""ns;
using std::chrono_literals::operator""us;
using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;

// The order of callbacks within one turn of the loop. So all that has come is read before a timer
// takes it for lost, and all that is to be sent leaves together.
enum class Turn : int { input = 1, timers = 0, packets = -1, frames = -2 };

template <typename Raw>
class Watcher {
  public:
    Watcher(const Watcher&) = delete;
    Watcher& operator=(const Watcher&) = delete;

  protected:
    Watcher(Callback callback, Turn turn) : callback_(std::move(callback)) {
        ev_init(&raw_, call);
        ev_set_priority(&raw_, static_cast<int>(turn));
        raw_.data = this;
    }

    ~Watcher() = default;

    Raw raw_{};

  private:
    static void call(struct ev_loop*, Raw* raw, int) {
        const Callback callback = static_cast<Watcher*>(raw->data)->callback_;
        callback();
    }

    Callback callback_;
};

// Runs once before the loop sleeps, however often it was scheduled.
class Task : Watcher<ev_idle> {
  public:
    explicit Task(Callback callback, Turn turn = Turn::input)
        : Watcher(std::move(callback), turn) {}

    ~Task() { ev_clear_pending(EV_DEFAULT, &raw_); }

    void schedule() {
        if (!ev_is_pending(&raw_)) {
            ev_feed_event(EV_DEFAULT, &raw_, EV_CUSTOM);
        }
    }
};

class Timer : Watcher<ev_timer> {
  public:
    explicit Timer(Callback callback) : Watcher(std::move(callback), Turn::timers) {}

    ~Timer() { stop(); }

    // With no time left, it runs after the loop has looked for input once more.
    void in(Duration time);
    void every(Duration time);

    void stop() { ev_timer_stop(EV_DEFAULT, &raw_); }

    [[nodiscard]] bool is_running() const { return ev_is_active(&raw_); }
};

class DescriptorWatch : Watcher<ev_io> {
  public:
    explicit DescriptorWatch(Callback callback) : Watcher(std::move(callback), Turn::input) {}

    ~DescriptorWatch() { stop(); }

    // `events` is EV_READ or EV_WRITE. Stop it before the descriptor is closed.
    void start(int fd, int events);

    void stop() { ev_io_stop(EV_DEFAULT, &raw_); }
};

class SignalWatch : Watcher<ev_signal> {
  public:
    SignalWatch(int signal, Callback callback);

    ~SignalWatch() { ev_signal_stop(EV_DEFAULT, &raw_); }
};

class ChildWatch : Watcher<ev_child> {
  public:
    ChildWatch(int pid, Callback callback);

    ~ChildWatch() { ev_child_stop(EV_DEFAULT, &raw_); }

    // As from waitpid(), once the callback has run.
    [[nodiscard]] int status() const { return raw_.rstatus; }
};

}  // namespace posthaste::link
