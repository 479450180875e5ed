// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/handover.h"

#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "controlplane/command/protocol.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/files/descriptor.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kRequest = "{\"command\":[\"handover\"]}\n";
constexpr timeval kAnswerMax{.tv_sec = 10, .tv_usec = 0};

// One line; empty if the router has closed the connection, as it does when it ends.
std::string read_line(int fd) {
    std::string line;
    std::array<char, 4'096> part{};
    while (line.find('\n') == std::string::npos) {
        const auto count = ::read(fd, part.data(), part.size());
        if (count <= 0) {
            return {};
        }
        line.append(part.data(), static_cast<std::size_t>(count));
    }
    return line;
}

}  // namespace

tl::expected<void, std::string> check_replaceable(const Config& config) {
    for (const PortConfig& port : config.ports) {
        if (!cards_of(port).empty()) {
            return tl::unexpected("--replace: port " + port.name +
                                  " is a network card, which one process can have at a time; stop "
                                  "the running router, then start this one");
        }
    }
    return {};
}

tl::expected<void, std::string> ask_to_hand_over(const std::string& admin_socket) {
    const auto failed = [&admin_socket](std::string_view why) {
        return tl::unexpected("--replace: the running router does not hand over (" + admin_socket +
                              "): " + std::string(why));
    };
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (admin_socket.size() >= sizeof address.sun_path) {
        return failed("the path is too long");
    }
    std::ranges::copy(admin_socket, address.sun_path);
    const Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &kAnswerMax, sizeof kAnswerMax);
    if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::send(socket.get(), kRequest.data(), kRequest.size(), MSG_NOSIGNAL) !=
            static_cast<ssize_t>(kRequest.size())) {
        return failed(std::strerror(errno));
    }
    const std::string line = read_line(socket.get());
    const Json answer = Json::parse(line, nullptr, false);
    if (!line.empty() && (!answer.is_object() || !answer.value("ok", false))) {
        return failed("its release does not know the command; stop it, then start this one");
    }
    return {};
}

}  // namespace posthaste::controlplane
