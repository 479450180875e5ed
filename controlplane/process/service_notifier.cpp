// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/service_notifier.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace posthaste::controlplane {

namespace {

std::uint64_t number_in_environment(const char* name) {
    const char* const text = std::getenv(name);
    return text == nullptr ? 0 : std::strtoull(text, nullptr, 10);
}

}  // namespace

ServiceNotifier::ServiceNotifier() {
    const char* const variable = std::getenv("NOTIFY_SOCKET");
    const std::string_view path = variable == nullptr ? "" : variable;
    if (path.empty() || path.size() >= sizeof address_.sun_path) {
        return;
    }
    address_.sun_family = AF_UNIX;
    std::ranges::copy(path, address_.sun_path);
    if (path.front() == '@') {
        address_.sun_path[0] = '\0';  // the abstract namespace
    }
    address_bytes_ = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    socket_ = Descriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const std::uint64_t watched = number_in_environment("WATCHDOG_PID");
    if (watched == 0 || watched == static_cast<std::uint64_t>(getpid())) {
        feed_interval_ms_ = number_in_environment("WATCHDOG_USEC") / 1'000 / 4;
    }
}

// False: try again later.
bool ServiceNotifier::send(const std::string& state) const {
    const auto* const to = reinterpret_cast<const sockaddr*>(&address_);
    return !socket_.is_open() ||
           ::sendto(socket_.get(), state.data(), state.size(), MSG_NOSIGNAL, to, address_bytes_) >=
               0 ||
           errno != EAGAIN;
}

void ServiceNotifier::notify(const std::string& state) {
    unsent_ += state + '\n';
    if (send(unsent_)) {
        unsent_.clear();
    }
}

void ServiceNotifier::pause_watchdog(bool paused) {
    constexpr std::uint64_t kPausedUs = 600'000'000;
    if (feed_interval_ms_ != 0 && std::exchange(paused_, paused) != paused) {
        notify("WATCHDOG_USEC=" +
               std::to_string(paused ? kPausedUs : number_in_environment("WATCHDOG_USEC")));
    }
}

void ServiceNotifier::turn(bool workers_run, std::uint64_t now_ms) {
    if (!unsent_.empty() && send(unsent_)) {
        unsent_.clear();
    }
    if (feed_interval_ms_ == 0) {
        return;
    }
    if (!workers_run) {
        triggered_ = triggered_ || send("WATCHDOG=trigger\n");
    } else if (now_ms >= next_feed_ms_ && send("WATCHDOG=1\n")) {
        next_feed_ms_ = now_ms + feed_interval_ms_;
        triggered_ = false;
    }
}

}  // namespace posthaste::controlplane
