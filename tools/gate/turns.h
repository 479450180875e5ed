// SPDX-License-Identifier: BSD-3-Clause
// Turns: work that takes the processor for a millisecond, such as a handshake. Addresses take
// turns, and the open connections are served between two of them.
#pragma once

#include <map>

#include "tools/daemon/events.h"
#include "tools/gate/addresses.h"

namespace posthaste::gate {

class Turns {
  public:
    Turns() : timer_([this] { serve(); }) {}

    void add(const IpAddress& holder, const void* user, link::Callback work) {
        waiting_.emplace(holder, std::pair(user, std::move(work)));
        if (!timer_.is_running()) {
            timer_.in({});
        }
    }

    void remove(const IpAddress& holder, const void* user) {
        for (auto [at, end] = waiting_.equal_range(holder); at != end;) {
            at = at->second.first == user ? waiting_.erase(at) : std::next(at);
        }
    }

  private:
    void serve() {
        const link::Time until = link::Clock::now() + std::chrono::milliseconds(1);
        while (!waiting_.empty() && link::Clock::now() < until) {
            const auto next = waiting_.upper_bound(served_);
            const auto turn = waiting_.extract(next != waiting_.end() ? next : waiting_.begin());
            served_ = turn.key();
            turn.mapped().second();
        }
        if (!waiting_.empty()) {
            timer_.in({});
        }
    }

    std::multimap<IpAddress, std::pair<const void*, link::Callback>> waiting_;
    IpAddress served_;
    link::Timer timer_;
};

}  // namespace posthaste::gate
