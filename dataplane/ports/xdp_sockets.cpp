// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/xdp_sockets.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <map>
#include <ranges>
#include <sstream>
#include <string>
#include <utility>

namespace posthaste::dataplane {

namespace {

std::map<int, ino_t> xdp_descriptors() {
    std::map<int, ino_t> found;
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", error)) {
        const int fd = std::stoi(entry.path().filename().string());
        int domain = 0;
        socklen_t size = sizeof domain;

        struct stat status {};

        if (::getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_XDP &&
            ::fstat(fd, &status) == 0) {
            found.emplace(fd, status.st_ino);
        }
    }
    return found;
}

void unmap_rings_of(ino_t socket) {
    const std::string name = " socket:[" + std::to_string(socket) + "]";
    std::stringstream maps;
    maps << std::ifstream("/proc/self/maps").rdbuf();
    for (std::string line; std::getline(maps, line);) {
        void* begin = nullptr;
        void* end = nullptr;
        char dash = 0;
        if (line.ends_with(name) && std::istringstream(line) >> begin >> dash >> end) {
            ::munmap(begin,
                     static_cast<std::size_t>(static_cast<char*>(end) - static_cast<char*>(begin)));
        }
    }
}

}  // namespace

void XdpSockets::begin_setup(const DriverTraits& driver) {
    is_xdp_ = driver.has_xdp_sockets;
    if (is_xdp_) {
        of_others_ = xdp_descriptors() | std::views::values | std::ranges::to<std::set>();
    }
}

void XdpSockets::end_setup() {
    for (const auto& [fd, socket] : is_xdp_ ? xdp_descriptors() : std::map<int, ino_t>()) {
        if (!of_others_.contains(socket)) {
            own_.insert(socket);
        }
    }
}

// With shared_umem, the driver closes the descriptor later, so its number must stay taken.
void XdpSockets::close() {
    const std::set<ino_t> sockets = std::exchange(own_, {});
    if (sockets.empty()) {
        return;
    }
    for (const auto& [fd, socket] : xdp_descriptors()) {
        if (sockets.contains(socket)) {
            unmap_rings_of(socket);
            const int filler = ::eventfd(0, EFD_CLOEXEC);
            ::dup3(filler, fd, O_CLOEXEC);
            ::close(filler);
        }
    }
}

}  // namespace posthaste::dataplane
