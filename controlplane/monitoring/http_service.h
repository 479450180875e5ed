// SPDX-License-Identifier: BSD-3-Clause
// HttpService: connects the HTTP server to the running router. Control thread only.
//
// Forwarding does not depend on HTTP. If the address is in use or does not exist yet, the log says
// so once, and the service tries again every second.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "controlplane/admin/admin_module.h"
#include "controlplane/monitoring/control_calls.h"
#include "controlplane/monitoring/http_routes.h"
#include "controlplane/monitoring/monitoring_module.h"
#include "dataplane/wake_event.h"

namespace posthaste::controlplane {

class HttpService {
  public:
    // `wake` wakes the control thread. All arguments must outlive the object. A reload may change
    // `config.allow_from`.
    HttpService(const HttpConfig& config,
                AdminModule& admin,
                MonitoringModule& monitoring,
                dataplane::WakeEvent& wake);

    ~HttpService() { calls_.close(); }

    HttpService(const HttpService&) = delete;
    HttpService& operator=(const HttpService&) = delete;

    // Serves one request at most, or one slice of it.
    void turn(std::uint64_t now_ms);

    [[nodiscard]] bool has_request() const noexcept { return calls_.is_pending(); }

  private:
    struct Listener {
        SocketAddress address;
        std::unique_ptr<HttpServer> server{};
        bool has_failed = false;
    };

    void listen(Listener& listener);
    // The server's thread: runs `begin` on the control thread, and then each slice of its reply.
    [[nodiscard]] std::optional<Outcome> call_in_slices(std::function<Reply()> begin);

    const bool is_default_;
    ControlCalls calls_;
    std::unique_ptr<StreamingReply> sliced_;  // of the latest request
    HttpBackend backend_;
    std::uint64_t next_try_ms_ = 0;
    std::mutex one_request_;  // each listener has a thread; the control thread never takes it
    std::vector<Listener> listeners_;  // last: their threads use the other members
};

}  // namespace posthaste::controlplane
