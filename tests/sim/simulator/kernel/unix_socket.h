// SPDX-License-Identifier: BSD-3-Clause
// UnixSocket: a stream between two processes. Its buffers have no limit.
#pragma once

#include <string>

#include "tests/sim/simulator/kernel/file.h"

namespace posthaste::sim {

class UnixSocket final : public Socket {
  public:
    // A datagram socket can only find out whether somebody listens.
    explicit UnixSocket(bool is_stream) : is_stream_(is_stream) {}

    ~UnixSocket() override;

    int bind(const sockaddr& address) override;
    int connect(const sockaddr& address) override;
    std::uint32_t events() override;
    ssize_t receive(msghdr& message, int flags) override;
    ssize_t send(const msghdr& message) override;

  private:
    bool is_stream_;
    UnixSocket* peer_ = nullptr;
    Bytes unread_;
};

}  // namespace posthaste::sim
