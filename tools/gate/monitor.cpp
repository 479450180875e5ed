// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/monitor.h"

#include "tools/gate/trust.h"
#include "tools/gate/upgrade.h"

namespace posthaste::gate {

namespace {

constexpr std::size_t kRequestsMax = 64;  // then the oldest gives way
constexpr link::Duration kRequestMax = std::chrono::seconds(10);

}  // namespace

Monitor::Request::Request(Monitor& monitor, controlplane::Descriptor accepted)
    : socket(std::move(accepted),
             {.readable = [&monitor, this] { monitor.serve(*this); },
              .sent = [] {},
              .closed = [&monitor, this] { monitor.remove(*this); }}),
      late([&monitor, this] { monitor.remove(*this); }) {
    late.in(kRequestMax);
}

Monitor::Monitor(const Options& options, Respond respond)
    : options_(options),
      respond_(std::move(respond)),
      listener_([this](controlplane::Descriptor accepted) {
          if (requests_.size() == kRequestsMax) {
              requests_.pop_front();
          }
          requests_.emplace_back(*this, std::move(accepted));
      }) {}

std::expected<link::HostAndPort, std::string> Monitor::listen(const link::HostAndPort& name) {
    return listener_.listen(name).transform([this] {
        listener_.start();
        return listener_.name();
    });
}

void Monitor::remove(const Request& request) {
    requests_.remove_if([&](const Request& each) { return &each == &request; });
}

// A web page could reach loopback by a name that its own name server aims there.
std::string Monitor::response_to(const char* head, int socket) const {
    const std::string_view line(head);
    if (!line.starts_with("GET ") && !line.starts_with("HEAD ")) {
        return http_response("501 Not Implemented", "this port is read-only\n");
    }
    const std::string_view host = host_in(header_in(head, "Host"));
    if (listener_.is_loopback() && !host.empty() && !is_loopback_name(host)) {
        return http_response("403 Forbidden", "the Host header must be localhost or 127.0.0.1\n");
    }
    const std::string_view target = line.substr(line.find(' ') + 1);
    const std::string_view path = target.substr(0, target.find_first_of(" ?"));
    const std::optional<link::SocketAddress> peer = peer_of(socket);
    if (!peer) {
        return "";
    }
    const auto allowed = check_http_access(head, path, ip_of(*peer), options_);
    return allowed ? respond_(path) : http_response("403 Forbidden", allowed.error() + '\n');
}

void Monitor::serve(Request& request) {
    tcp_begin_round(request.socket.tcp());
    const char* const head = websocket_read_head(request.socket.web());
    if (head == nullptr) {
        if (request.socket.tcp()->end != STREAM_OPEN) {
            request.socket.close({});
        }
        return;
    }
    const bool wants_head = std::string_view(head).starts_with("HEAD ");
    const std::string response = response_to(head, request.socket.tcp()->fd);
    request.socket.write(wants_head ? response.substr(0, response.find("\r\n\r\n") + 4) : response);
    request.socket.close(kRequestMax);
}

}  // namespace posthaste::gate
