// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/link_monitor.h"

#include <chrono>

#include "dataplane/ports/device_state.h"

namespace posthaste::dataplane {

static_assert(std::atomic<LinkStatus>::is_always_lock_free);

LinkMonitor::LinkMonitor(std::uint16_t ethdev, Fec configured)
    : ethdev_(ethdev), queries_fec_(configured != Fec::unchanged && configured != Fec::automatic) {
    query();
    thread_ = std::thread([this] { run(); });
}

LinkMonitor::~LinkMonitor() {
    {
        const std::lock_guard guard(mutex_);
        is_stopping_ = true;
    }
    wakeup_.notify_one();
    thread_.join();
}

void LinkMonitor::run() {
    constexpr std::chrono::milliseconds kInterval{50};
    std::unique_lock guard(mutex_);
    while (!wakeup_.wait_for(guard, kInterval, [this] { return is_stopping_; })) {
        guard.unlock();
        query();
        guard.lock();
    }
}

void LinkMonitor::query() {
    // The FEC mode is queried less often than the link, since it takes several firmware commands.
    constexpr unsigned kQueriesPerFecQuery = 10;
    if (device_state(ethdev_) != DeviceState::works) {
        return;
    }
    const LinkStatus previous = status();
    LinkStatus link = query_link(ethdev_);
    // While the link is down, drivers report the configured FEC modes instead of the active one.
    if (queries_fec_ && link.up) {
        const bool is_due = ++queries_ % kQueriesPerFecQuery == 0 || !previous.up;
        link.fec = is_due ? query_fec(ethdev_) : previous.fec;
    }
    status_.store(link);
}

}  // namespace posthaste::dataplane
