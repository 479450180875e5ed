// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/unix_socket.h"

#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

namespace posthaste::sim {

namespace {

std::map<std::string, UnixSocket*> bound_paths;

const char* path_of(const sockaddr& address) {
    return reinterpret_cast<const sockaddr_un&>(address).sun_path;
}

}  // namespace

UnixSocket::~UnixSocket() {
    std::erase_if(bound_paths, [this](const auto& each) { return each.second == this; });
    if (peer_ != nullptr) {
        peer_->peer_ = nullptr;
        peer_->note_change();
    }
}

// The file is real, since programs look at it and remove it.
int UnixSocket::bind(const sockaddr& address) {
    if (mknod(path_of(address), S_IFSOCK | 0600, 0) != 0) {
        return errno == EEXIST ? -EADDRINUSE : -errno;
    }
    bound_paths[path_of(address)] = this;
    return 0;
}

int UnixSocket::connect(const sockaddr& address) {
    if (access(path_of(address), F_OK) != 0) {
        return -errno;
    }
    const auto found = bound_paths.find(path_of(address));
    if (found == bound_paths.end()) {
        return -ECONNREFUSED;
    }
    if (!is_stream_) {
        return -EPROTOTYPE;
    }
    auto other = std::make_unique<UnixSocket>(true);
    other->peer_ = this;
    peer_ = other.get();
    found->second->callers.push_back(std::move(other));
    found->second->note_change();
    return 0;
}

std::uint32_t UnixSocket::events() {
    if (listens) {
        return callers.empty() ? 0 : std::uint32_t{EPOLLIN};
    }
    return peer_ == nullptr  ? EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP
           : unread_.empty() ? std::uint32_t{EPOLLOUT}
                             : EPOLLIN | EPOLLOUT;
}

ssize_t UnixSocket::receive(msghdr& message, int /*flags*/) {
    if (unread_.empty()) {
        return peer_ == nullptr ? 0 : -EAGAIN;
    }
    const ssize_t bytes = scatter(unread_, message);
    unread_.erase(unread_.begin(), unread_.begin() + bytes);
    return bytes;
}

ssize_t UnixSocket::send(const msghdr& message) {
    if (peer_ == nullptr) {
        return -EPIPE;
    }
    peer_->note_change();
    return gather(message, peer_->unread_);
}

}  // namespace posthaste::sim
