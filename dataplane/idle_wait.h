// SPDX-License-Identifier: BSD-3-Clause
// IdleWait: blocks an idle worker in poll() until a frame arrives or the control thread calls
// wake(). Owned by the worker. Works only if all of the worker's ports are kernel sockets; NICs are
// polled.
#pragma once

#include <poll.h>

#include <span>
#include <vector>

#include "dataplane/wake_event.h"

namespace posthaste::dataplane {

class IdleWait {
  public:
    // Longest sleep. It is bounded because some changes that concern the worker do not call wake().
    static constexpr int kLongestMs = 50;

    // If `sockets` is empty, possible() is false and wait() must not be called.
    explicit IdleWait(std::span<const int> sockets);

    [[nodiscard]] bool possible() const noexcept { return !sources_.empty(); }

    // Called by the worker. Sleeps, but returns at once if `work_left()` is true. Returns true if
    // frames have arrived.
    template <typename WorkLeft>
    bool wait(const WorkLeft& work_left) noexcept {
        return event_.sleep_unless(work_left, [this] { return sleep(); });
    }

    // Called by the control thread after it has put something into one of the worker's rings.
    void wake() noexcept { event_.wake(); }

  private:
    bool sleep() noexcept;

    WakeEvent event_;
    std::vector<pollfd> sources_;  // the sockets, then event_.fd()
};

}  // namespace posthaste::dataplane
