// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/dial.h"

#include <cerrno>

namespace posthaste::link {

Dial::Dial(const SocketAddress& address, std::function<bool(Duration)> waits, Done done)
    : address_(address),
      done_(std::move(done)),
      writable_([this] { take_result(); }),
      again_([this] { begin(); }),
      failed_([this] { finish(); }),
      timeout_([this, waits = std::move(waits), begun_at = Clock::now()] {
          if (!waits(Clock::now() - begun_at)) {
              finish();
          }
      }) {
    timeout_.every(1s);
    begin();
}

void Dial::begin() {
    writable_.stop();
    error_ = ETIMEDOUT;
    socket_ =
        Descriptor(::socket(address_.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (socket_.is_open() &&
        (::connect(socket_.get(), &address_.any, address_.size()) == 0 || errno == EINPROGRESS)) {
        writable_.start(socket_.get(), EV_WRITE);
    } else if (errno == EAGAIN && address_.is_unix()) {
        again_.in(50ms);  // no event tells of room in its backlog
    } else {
        error_ = errno;
        failed_.schedule();
    }
}

void Dial::take_result() {
    socklen_t size = sizeof error_;
    ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error_, &size);
    if (error_ == ETIMEDOUT) {
        begin();
    } else {
        finish();
    }
}

void Dial::finish() {
    writable_.stop();
    again_.stop();
    timeout_.stop();
    const Done tell = done_;
    tell(std::move(socket_), error_);
}

}  // namespace posthaste::link
