// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/log_writer.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include "controlplane/files/write.h"

namespace posthaste::controlplane {

LogWriter::LogWriter(int fd) : fd_(fd) {
    // The thread handles no signals. SIGPIPE would end the process when the reader of a pipe ends.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    thread_ = std::thread([this] { run(); });
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

LogWriter::~LogWriter() {
    {
        const std::scoped_lock lock(mutex_);
        closing_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void LogWriter::write(std::string_view lines) {
    if (lines.empty()) {
        return;
    }
    {
        const std::scoped_lock lock(mutex_);
        if (waiting_.size() + lines.size() > kWaitingBytesMax) {
            dropped_ += static_cast<std::uint64_t>(std::ranges::count(lines, '\n'));
            return;
        }
        waiting_.append(lines);
    }
    changed_.notify_all();
}

std::uint64_t LogWriter::take_dropped() {
    const std::scoped_lock lock(mutex_);
    return waiting_.size() > kWaitingBytesMax / 2 ? 0 : std::exchange(dropped_, 0);
}

bool LogWriter::flush(std::chrono::milliseconds timeout) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, timeout, [this] { return waiting_.empty() && !writing_; });
}

void LogWriter::run() {
    std::unique_lock lock(mutex_);
    for (;;) {
        changed_.wait(lock, [this] { return closing_ || !waiting_.empty(); });
        if (waiting_.empty()) {
            return;
        }
        const std::string text = std::exchange(waiting_, {});
        writing_ = true;
        lock.unlock();
        // If writing fails, the rest of the text is dropped: there is no other place to report it.
        static_cast<void>(write_all(fd_, text));
        lock.lock();
        writing_ = false;
        changed_.notify_all();
    }
}

}  // namespace posthaste::controlplane
