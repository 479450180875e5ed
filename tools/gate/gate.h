// SPDX-License-Identifier: BSD-3-Clause
// Gate: accepts connections, and follows signals.
#pragma once

#include <memory>

#include "controlplane/process/service_notifier.h"
#include "tools/gate/certificates.h"
#include "tools/gate/connection.h"
#include "tools/gate/monitor.h"

namespace posthaste::gate {

class Gate {
  public:
    Gate(const Options& options, std::optional<Certificates> certificates);

    // Returns when it has drained, or why it cannot start.
    [[nodiscard]] std::expected<void, std::string> run();

  private:
    [[nodiscard]] std::expected<void, std::string> listen();
    void accept(controlplane::Descriptor accepted);
    [[nodiscard]] std::string respond(std::string_view path);
    void reload();
    void check_expiry();
    void close_all(const std::string& reason);
    void release_clients(const std::string& reason);
    void begin_drain();
    void go_on_draining();

    const Options& options_;
    std::optional<Certificates> certificates_;
    RouterWatch router_;
    Common common_;
    std::map<const Connection*, std::unique_ptr<Connection>> connections_;
    link::Listener listener_;
    Monitor monitor_;
    controlplane::ServiceNotifier notifier_;
    std::optional<link::Time> drain_ends_at_;
    link::Timer expiry_check_;
    link::Timer draining_;
};

}  // namespace posthaste::gate
