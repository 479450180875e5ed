// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/handover.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <string_view>

#include "controlplane/command/protocol.h"
#include "controlplane/config/port_cards.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/files/descriptor.h"
#include "dataplane/ports/tap_hold.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kHandoverRequest = "{\"command\":[\"handover\"]}\n";
constexpr int kLookForSignalsMs = 50;

// One line; empty if the router has closed the connection, as it does when it ends.
std::string read_line(int fd) {
    std::string line;
    std::array<char, 4'096> part{};
    while (line.find('\n') == std::string::npos) {
        const auto count = await_input(fd) ? ::read(fd, part.data(), part.size()) : 0;
        if (count <= 0) {
            return {};
        }
        line.append(part.data(), static_cast<std::size_t>(count));
    }
    return line;
}

}  // namespace

bool is_told_to_end() {
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

bool await_input(int fd, std::optional<std::chrono::milliseconds> limit) {
    const auto began = std::chrono::steady_clock::now();
    while (!is_told_to_end()) {
        pollfd watched{.fd = fd, .events = POLLIN, .revents = 0};
        if (::poll(&watched, 1, kLookForSignalsMs) > 0) {
            return true;
        }
        if (limit && std::chrono::steady_clock::now() - began >= *limit) {
            break;
        }
    }
    return false;
}

std::expected<void, std::string> check_replaceable(const Config& config) {
    for (const PortConfig& port : config.ports) {
        if (!cards_of(port).empty()) {
            return std::unexpected("--replace: port " + port.name +
                                   " is a NIC, which only one process can use at a time; stop the "
                                   "running router, then start this one");
        }
        for (const std::string& device : devices_of(port)) {
            if (dataplane::is_unnamed_tap(dataplane::DeviceString(device))) {
                return std::unexpected(
                    "--replace: port " + port.name +
                    " is a tap without a fixed iface, so its host would lose the "
                    "interface; add iface=NAME, and restart the router");
            }
        }
    }
    return {};
}

std::expected<void, std::string> ask_to_hand_over(const std::string& admin_socket) {
    const auto failed = [&admin_socket](std::string_view why) {
        return std::unexpected("--replace: the running router does not hand over (" + admin_socket +
                               "): " + std::string(why));
    };
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (admin_socket.size() >= sizeof address.sun_path) {
        return failed("the path is too long");
    }
    std::ranges::copy(admin_socket, address.sun_path);
    const Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::send(socket.get(), kHandoverRequest.data(), kHandoverRequest.size(), MSG_NOSIGNAL) !=
            static_cast<ssize_t>(kHandoverRequest.size())) {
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
