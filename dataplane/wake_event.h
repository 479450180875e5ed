// SPDX-License-Identifier: BSD-3-Clause
// WakeEvent: wakes a thread that sleeps in poll() or epoll_wait(), through an eventfd. wake() makes
// a system call only if that thread sleeps.
#pragma once

#include <atomic>

namespace posthaste::dataplane {

class WakeEvent {
  public:
    WakeEvent() noexcept;
    ~WakeEvent();
    WakeEvent(const WakeEvent&) = delete;
    WakeEvent& operator=(const WakeEvent&) = delete;

    // Becomes readable when wake() finds the thread asleep. The `sleep` callback of sleep_unless()
    // must include this descriptor in its poll set.
    [[nodiscard]] int fd() const noexcept { return fd_; }

    // Called by the thread that sleeps. Calls `sleep()` unless `work_left()` is true, and returns
    // what `sleep()` returned; false if it was not called.
    template <typename WorkLeft, typename Sleep>
    bool sleep_unless(const WorkLeft& work_left, const Sleep& sleep) noexcept {
        // The exchange on both sides orders the flag and the work: either wake() sees that the
        // thread sleeps, or work_left() sees the new work.
        asleep_.exchange(true, std::memory_order_acq_rel);
        const bool slept = !work_left() && sleep();
        asleep_.store(false, std::memory_order_release);
        return slept;
    }

    // Called by any other thread, after it has given work to the thread that may be asleep.
    void wake() noexcept {
        if (asleep_.exchange(false, std::memory_order_acq_rel)) {
            signal();
        }
    }

    // Called by the thread that slept, when fd() is readable.
    void clear() noexcept;

  private:
    void signal() noexcept;

    int fd_;
    std::atomic<bool> asleep_ = false;
};

}  // namespace posthaste::dataplane
