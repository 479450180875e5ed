// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/child.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>

#include "controlplane/files/descriptor.h"
#include "controlplane/files/write.h"

namespace posthaste::controlplane::selftest {
namespace {

using ChildClock = std::chrono::steady_clock;

constexpr int kStatusInterrupted = 128 + SIGTERM;
constexpr off_t kLogBytesMax = 8'192;
constexpr std::chrono::seconds kClosingMax{10};  // after an interruption

std::atomic<bool> has_stop_signal{false};

void catch_stop_signals() {
    struct sigaction action {};

    action.sa_handler = [](int) { has_stop_signal = true; };
    action.sa_flags = SA_RESTART;
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        sigaction(number, &action, nullptr);
    }
    std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, waitpid() tells no status
}

[[noreturn]] void be_child(const std::function<void(const Tell&)>& work, int lines, int log) {
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    work([lines](std::string_view line) { static_cast<void>(write_all(lines, line)); });
    std::fflush(nullptr);
    _exit(has_stop_signal ? kStatusInterrupted : 0);
}

// Returns false if the child has not closed the pipe in time.
bool hear_lines(pid_t child, int lines, const Tell& hear, std::chrono::milliseconds silence_max) {
    std::string text;
    bool is_told = false;
    for (auto deadline = ChildClock::now() + silence_max;;) {
        if (has_stop_signal && !is_told) {
            is_told = true;
            kill(child, SIGTERM);
            deadline = std::min(deadline, ChildClock::now() + kClosingMax);
        }
        pollfd waiting{.fd = lines, .events = POLLIN, .revents = 0};
        if (poll(&waiting, 1, 200) <= 0) {
            if (ChildClock::now() >= deadline) {
                return false;
            }
            continue;
        }
        std::array<char, 4'096> buffer{};
        const ssize_t bytes = read(lines, buffer.data(), buffer.size());
        if (bytes <= 0) {
            return true;
        }
        text.append(buffer.data(), static_cast<std::size_t>(bytes));
        for (std::size_t end = 0; (end = text.find('\n')) != std::string::npos;) {
            hear(std::string_view(text).substr(0, end));
            text.erase(0, end + 1);
        }
        deadline = is_told ? deadline : ChildClock::now() + silence_max;
    }
}

// Whole lines.
std::string end_of_log(int log) {
    const off_t size = std::max<off_t>(lseek(log, 0, SEEK_END), 0);
    std::string text(static_cast<std::size_t>(std::min(size, kLogBytesMax)), '\0');
    const ssize_t bytes = pread(log, text.data(), text.size(), size - std::min(size, kLogBytesMax));
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(bytes, 0)));
    return size > kLogBytesMax ? text.substr(text.find('\n') + 1) : text;
}

}  // namespace

bool is_interrupted() noexcept {
    return has_stop_signal;
}

ChildEnd run_child(const std::function<void(const Tell&)>& work,
                   const Tell& hear,
                   std::chrono::milliseconds silence_max) {
    catch_stop_signals();
    const Descriptor log(memfd_create("log", MFD_CLOEXEC));
    std::array<int, 2> ends = {-1, -1};
    const bool is_ready = log.is_open() && pipe2(ends.data(), O_CLOEXEC) == 0;
    Descriptor reading(ends[0]);
    Descriptor writing(ends[1]);
    std::fflush(nullptr);
    const pid_t child = is_ready ? fork() : -1;
    if (child < 0) {
        return {ChildEnd::How::not_started, std::strerror(errno), {}};
    }
    if (child == 0) {
        reading.reset();
        be_child(work, writing.get(), log.get());
    }
    writing.reset();
    const bool has_ended = hear_lines(child, reading.get(), hear, silence_max);
    if (!has_ended) {
        kill(child, SIGKILL);
        // A process that hangs in the kernel outlives even that.
        pollfd waiting{.fd = reading.get(), .events = 0, .revents = 0};
        if (poll(&waiting, 1, 5'000) <= 0) {
            return {ChildEnd::How::hung, {}, end_of_log(log.get())};
        }
    }
    int status = 0;
    waitpid(child, &status, 0);
    ChildEnd end{ChildEnd::How::returned, {}, end_of_log(log.get())};
    if (has_stop_signal || (WIFEXITED(status) && WEXITSTATUS(status) == kStatusInterrupted)) {
        end.how = ChildEnd::How::interrupted;
    } else if (!has_ended) {
        end.how = ChildEnd::How::hung;
    } else if (status != 0) {
        end.how = ChildEnd::How::crashed;
        end.detail = WIFSIGNALED(status) ? strsignal(WTERMSIG(status))
                                         : "exit status " + std::to_string(WEXITSTATUS(status));
    }
    return end;
}

}  // namespace posthaste::controlplane::selftest
