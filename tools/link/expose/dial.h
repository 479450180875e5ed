// SPDX-License-Identifier: BSD-3-Clause
// Dial: a connection to a server that is being made.
#pragma once

#include <functional>

#include "tools/daemon/address.h"
#include "tools/daemon/events.h"
#include "tools/link/expose/server.h"

namespace posthaste::link {

class Dial final : public Server::Attempt {
  public:
    // It may destroy the dial.
    using Done = std::function<void(Descriptor, int error)>;

    // A server whose backlog is full is tried again. `waits` is asked each second, with the time so
    // far. When it says no, the error is ETIMEDOUT.
    Dial(const SocketAddress& address, std::function<bool(Duration)> waits, Done done);

  private:
    void begin();
    void take_result();
    void finish();

    SocketAddress address_;
    Done done_;
    Descriptor socket_;
    int error_ = 0;
    DescriptorWatch writable_;
    Timer again_;
    Task failed_;
    Timer timeout_;
};

}  // namespace posthaste::link
