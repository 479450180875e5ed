// SPDX-License-Identifier: BSD-3-Clause
// SocketServer: a TCP server, and the checks of its health.
#pragma once

#include <cstddef>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "tools/link/base/address.h"
#include "tools/link/base/events.h"
#include "tools/link/expose/server.h"

namespace posthaste::link {

class SocketServer final : public Server {
  public:
    explicit SocketServer(HostAndPort name);

    [[nodiscard]] std::unique_ptr<Attempt> open(const Id& caller, Opened opened) override;

  private:
    using Addresses = tl::expected<std::vector<SocketAddress>, std::string>;

    void check();
    void look_up(Time now);
    void probe(std::size_t index);
    void failed(int error);

    HostAndPort name_;
    std::vector<SocketAddress> addresses_;  // the one in use is the first
    std::future<Addresses> lookup_;
    Time looked_up_at_;
    Time connected_at_;              // or tried
    bool needs_connection_ = false;  // one has failed although a socket listens
    std::unique_ptr<Attempt> probe_;
    Timer check_;
};

}  // namespace posthaste::link
