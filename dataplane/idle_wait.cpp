// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/idle_wait.h"

#include <sys/socket.h>

namespace posthaste::dataplane {

IdleWait::IdleWait(std::span<const int> sockets) {
    if (sockets.empty()) {
        return;
    }
    for (const int fd : sockets) {
        sources_.push_back({.fd = fd, .events = POLLIN, .revents = 0});
    }
    sources_.push_back({.fd = event_.fd(), .events = POLLIN, .revents = 0});
}

bool IdleWait::sleep() noexcept {
    if (poll(sources_.data(), sources_.size(), kLongestMs) <= 0) {
        return false;
    }
    if (sources_.back().revents != 0) {
        event_.clear();
    }
    bool came = false;
    for (const pollfd& source : std::span(sources_).first(sources_.size() - 1)) {
        came |= (source.revents & POLLIN) != 0;
        if ((source.revents & POLLERR) != 0) {
            // An interface that went down leaves a socket error, which makes every poll() return at
            // once. Reading SO_ERROR clears it.
            int error = 0;
            socklen_t size = sizeof error;
            static_cast<void>(getsockopt(source.fd, SOL_SOCKET, SO_ERROR, &error, &size));
        }
    }
    return came;
}

}  // namespace posthaste::dataplane
