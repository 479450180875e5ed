// SPDX-License-Identifier: BSD-3-Clause
// HttpServer: serves GET and HEAD requests with libmicrohttpd, one at a time, on a thread of its
// own. The number of connections, their memory and their idle time are limited.
#pragma once

#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/cluster/sockets.h"

struct MHD_Daemon;

namespace posthaste::controlplane {

struct HttpRequest {
    std::string path;  // decoded
    std::vector<std::pair<std::string, std::string>> query{};
    std::vector<std::pair<std::string, std::string>> headers{};  // names and values in lower case
    routing::IpAddress peer{};
    routing::IpAddress local{};  // to which the peer has connected

    // The value of the first header with this name; empty: none.
    [[nodiscard]] std::string_view header(std::string_view name) const;
};

struct HttpResponse {
    unsigned status = 200;
    std::string body;
    const char* type = "text/plain; charset=utf-8";
};

class HttpServer {
  public:
    using Respond = std::function<HttpResponse(const HttpRequest&)>;

    static constexpr unsigned kConnectionsMax = 128;
    static constexpr unsigned kConnectionsPerClientMax = 64;
    static constexpr unsigned kIdleSeconds = 10;

    [[nodiscard]] static std::expected<std::unique_ptr<HttpServer>, std::string> open(
        const SocketAddress& local, Respond respond);
    // Waits for a call of `respond` that is under way.
    ~HttpServer();
    HttpServer(const HttpServer&) = delete;
    HttpServer& operator=(const HttpServer&) = delete;

  private:
    explicit HttpServer(Respond respond) : respond_(std::move(respond)) {}

    Respond respond_;
    MHD_Daemon* daemon_ = nullptr;
};

}  // namespace posthaste::controlplane
