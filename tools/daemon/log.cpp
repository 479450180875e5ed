// SPDX-License-Identifier: BSD-3-Clause
#include "tools/daemon/log.h"

#include <poll.h>
#include <unistd.h>

#include <climits>
#include <csignal>
#include <cstring>
#include <map>

#include "controlplane/files/write.h"
#include "routing/base/characters.h"
#include "tools/daemon/events.h"

namespace posthaste::link {

void say(std::string_view text) {
    // A pipe that is writable takes PIPE_BUF bytes at once.
    const std::string line = std::string(program_name) + ": " +
                             routing::replace_unprintable(text.substr(0, PIPE_BUF / 2)) + '\n';
    pollfd error{.fd = STDERR_FILENO, .events = POLLOUT};
    if (::poll(&error, 1, 0) != 0) {
        static_cast<void>(controlplane::write_all(STDERR_FILENO, line));
    }
}

void complain(const std::string& text) {
    constexpr Duration kQuiet = 10s;
    constexpr std::size_t kTextsMax = 100;
    static std::map<std::string, Time> written;
    const Time now = Clock::now();
    std::erase_if(written, [&](const auto& each) { return now - each.second >= kQuiet; });
    if (written.size() < kTextsMax && written.emplace(text, now).second) {
        say(text);
    }
}

std::string counted(std::size_t count, std::string_view thing) {
    return std::to_string(count) + " " + std::string(thing) + (count == 1 ? "" : "s");
}

std::string seconds_text(std::chrono::nanoseconds time) {
    return std::to_string(time / 1s) + " s";
}

std::string with_cure(const std::string& cause, const std::string& cure) {
    return cause.find(';') != cause.npos ? cause : cause + "; " + cure;
}

std::string status_text(unsigned status) {
    const bool may_be_signal = status > 128 && status < 128 + NSIG;
    return "status " + std::to_string(status) +
           (may_be_signal ? " (signal " + std::to_string(status - 128) + ")" : "");
}

std::string error_text(int error) {
    return std::strerror(error);
}

}  // namespace posthaste::link
