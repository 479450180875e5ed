// SPDX-License-Identifier: BSD-3-Clause
// ServiceNotifier: tells systemd the state of the router, by the protocol of sd_notify(3). Without
// NOTIFY_SOCKET it does nothing.
//
// sd_notify() itself waits while the receiver's queue is full, which the control thread must not.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <cstdint>
#include <string>

#include "controlplane/files/descriptor.h"

namespace posthaste::controlplane {

class ServiceNotifier {
  public:
    ServiceNotifier();

    // `state` is one or more lines such as "READY=1". If the queue is full, turn() sends it later.
    void notify(const std::string& state);
    // Feeds the watchdog if the workers run, and otherwise triggers it.
    void turn(bool workers_run, std::uint64_t now_ms);
    // While it is paused, the watchdog allows as long as a start may take.
    void pause_watchdog(bool paused);

  private:
    [[nodiscard]] bool send(const std::string& state) const;

    Descriptor socket_;
    sockaddr_un address_{};
    socklen_t address_bytes_ = 0;
    std::string unsent_;
    std::uint64_t feed_interval_ms_ = 0;  // 0: the service has no watchdog
    std::uint64_t next_feed_ms_ = 0;
    bool triggered_ = false;
    bool paused_ = false;
};

}  // namespace posthaste::controlplane
