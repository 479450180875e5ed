// SPDX-License-Identifier: BSD-3-Clause
// RouterWatch: finds the router's address, and whether the router answers. It sends a hello each
// second, which changes nothing there. While the router is silent, it tries the other addresses of
// its name, and looks that up again.
#pragma once

#include <future>
#include <optional>

#include "controlplane/files/descriptor.h"
#include "tools/daemon/address.h"
#include "tools/daemon/events.h"

namespace posthaste::gate {

class RouterWatch {
  public:
    // `moved`: the router answers at another address than before.
    RouterWatch(link::HostAndPort name, link::Callback moved);

    // The last that has answered, or else the first. None: the name has had no address yet.
    [[nodiscard]] const std::optional<link::SocketAddress>& address() const { return address_; }

    [[nodiscard]] bool answers() const { return answers_; }

  private:
    using Addresses = tl::expected<std::vector<link::SocketAddress>, std::string>;

    void look_up();
    void take(Addresses found);
    void ask();
    void read_answer();

    link::HostAndPort name_;
    link::Callback moved_;
    std::future<Addresses> lookup_;
    link::Time looked_up_at_;
    std::vector<link::SocketAddress> candidates_;
    std::size_t next_ = 0;
    link::SocketAddress asked_;
    std::optional<link::SocketAddress> address_;
    bool answers_ = false;
    bool has_told_of_silence_ = false;
    link::Time heard_at_;
    controlplane::Descriptor socket_;
    link::DescriptorWatch readable_;
    link::Timer timer_;
};

}  // namespace posthaste::gate
