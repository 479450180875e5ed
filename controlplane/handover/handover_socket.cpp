// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/handover/handover_socket.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace posthaste::controlplane {

namespace {

constexpr const char* kHandoverSuffix = ".next";

// Calls bind() or connect(). A path that is too long for the address of a socket is reached by a
// descriptor of the run directory.
bool at_handover_address(int (*call)(int, const sockaddr*, socklen_t),
                         const Descriptor& socket,
                         const Config& config) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::string path = handover_path(config);
    Descriptor folder;
    if (path.size() >= sizeof address.sun_path) {
        folder = Descriptor(::open(config.system.run_dir.c_str(), O_PATH | O_CLOEXEC));
        path = "/proc/self/fd/" + std::to_string(folder.get()) + "/" + config.system.name +
               kHandoverSuffix;
    }
    if (path.size() >= sizeof address.sun_path) {
        errno = ENAMETOOLONG;
        return false;
    }
    std::ranges::copy(path, address.sun_path);
    return call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace

std::string handover_path(const Config& config) {
    return config.system.run_dir + "/" + config.system.name + kHandoverSuffix;
}

Descriptor listen_for_handover(const Config& config) {
    const std::string path = handover_path(config);

    struct stat found {};

    if (::lstat(path.c_str(), &found) == 0 && S_ISSOCK(found.st_mode)) {
        ::unlink(path.c_str());
    }
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    // Only this user and root can take the instance lock, too.
    if (::fchmod(socket.get(), 0600) != 0 || !at_handover_address(::bind, socket, config) ||
        ::listen(socket.get(), SOMAXCONN) != 0) {
        return {};
    }
    return socket;
}

Descriptor connect_for_handover(const Config& config) {
    Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return at_handover_address(::connect, socket, config) ? std::move(socket) : Descriptor();
}

}  // namespace posthaste::controlplane
