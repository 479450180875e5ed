// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/frame_output.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "controlplane/files/write.h"

namespace posthaste::tools {

namespace {

volatile std::sig_atomic_t output_interrupted = 0;

}  // namespace

FrameOutput::FrameOutput(std::string path) : path_(std::move(path)) {
    output_interrupted = 0;
    struct sigaction action = {};
    action.sa_handler = [](int) { output_interrupted = 1; };
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
        action.sa_flags = kSignals[i] == SIGPIPE ? 0 : static_cast<int>(SA_RESETHAND);
        ::sigaction(kSignals[i], &action, &saved_[i]);
    }
    file_ = controlplane::Descriptor(
        path_ == "-" ? ::dup(STDOUT_FILENO)
                     : ::open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    error_ = file_.is_open() ? 0 : errno;
}

FrameOutput::~FrameOutput() {
    file_.reset();
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
        ::sigaction(kSignals[i], &saved_[i], nullptr);
    }
}

void FrameOutput::write(std::string_view bytes) {
    // A signal must end the command also while the reader of a pipe does not read.
    if (error_ == 0 && !controlplane::write_all(file_.get(), bytes, controlplane::OnSignal::fail)) {
        error_ = errno;
    }
}

bool FrameOutput::wants_more() const {
    pollfd state{file_.get(), 0, 0};  // reports only errors and hang-ups
    return output_interrupted == 0 && error_ == 0 && ::poll(&state, 1, 0) == 0;
}

bool FrameOutput::is_complete() const {
    return output_interrupted == 0 && error_ == 0;
}

std::string FrameOutput::error() const {
    if (error_ == 0 || error_ == EPIPE || error_ == EINTR) {
        return "";
    }
    return "cannot write " + (path_ == "-" ? "to standard output" : path_) + ": " +
           std::strerror(error_);
}

}  // namespace posthaste::tools
