// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/client_socket.h"

#include <sys/socket.h>

#include <cerrno>

namespace posthaste::gate {

ClientSocket::ClientSocket(controlplane::Descriptor accepted, Events events)
    : events_(std::move(events)),
      readable_([this] { is_closing_ ? discard_input() : events_.readable(); }),
      writable_([this] {
          flush();
          if (!is_closing_) {
              events_.sent();
          }
      }),
      closed_(events_.closed) {
    websocket_open(&web_, accepted.release());
    watch_input(true);
}

ClientSocket::~ClientSocket() {
    readable_.stop();
    writable_.stop();
    websocket_free(&web_);
}

void ClientSocket::watch_input(bool wanted) {
    wanted ? readable_.start(web_.tcp.fd, EV_READ) : readable_.stop();
}

void ClientSocket::flush() {
    tcp_flush(tcp());
    if (queued() != 0) {
        writable_.start(web_.tcp.fd, EV_WRITE);
        return;
    }
    writable_.stop();
    tcp_trim(tcp());
    if (is_closing_) {
        ::shutdown(web_.tcp.fd, SHUT_WR);
    }
}

void ClientSocket::close(link::Duration patience) {
    is_closing_ = true;
    tcp_finish(tcp());
    flush();
    watch_input(true);
    closed_.in(patience);
}

void ClientSocket::discard_input() {
    constexpr std::size_t kAtOnce = 256 << 10;
    const ssize_t got = ::recv(web_.tcp.fd, nullptr, kAtOnce, MSG_TRUNC);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        readable_.stop();
        if (queued() == 0) {
            closed_.in({});
        }
    }
}

}  // namespace posthaste::gate
