// SPDX-License-Identifier: BSD-3-Clause
// Monitor: the gate's HTTP port for its operator. It only reads.
#pragma once

#include <list>
#include <string>

#include "tools/daemon/listener.h"
#include "tools/gate/client_socket.h"
#include "tools/gate/options.h"

namespace posthaste::gate {

class Monitor {
  public:
    // Returns a whole response.
    using Respond = std::function<std::string(std::string_view path)>;

    Monitor(const Options& options, Respond respond);

    // Returns where it listens.
    [[nodiscard]] std::expected<link::HostAndPort, std::string> listen(
        const link::HostAndPort& name);

  private:
    struct Request {
        Request(Monitor& monitor, controlplane::Descriptor accepted);

        ClientSocket socket;
        link::Timer late;
    };

    [[nodiscard]] std::string response_to(const char* head, int socket) const;
    void serve(Request& request);
    void remove(const Request& request);

    const Options& options_;
    Respond respond_;
    link::Listener listener_;
    std::list<Request> requests_;
};

}  // namespace posthaste::gate
