// SPDX-License-Identifier: BSD-3-Clause
// FrameOutput: the file, pipe or terminal to which `trace`, `capture` and `backup` write.
//
// While it exists, SIGINT and SIGTERM end the command instead of the program, so that a file is
// complete. A second signal ends the program.
#pragma once

#include <array>
#include <csignal>
#include <string>
#include <string_view>

#include "controlplane/files/descriptor.h"

namespace posthaste::tools {

class FrameOutput {
  public:
    // "-" is standard output. A new file is readable only by its owner, since it may hold payloads.
    explicit FrameOutput(std::string path);
    ~FrameOutput();
    FrameOutput(const FrameOutput&) = delete;
    FrameOutput& operator=(const FrameOutput&) = delete;

    void write(std::string_view bytes);
    // False after a signal or an error, and when the reader of a pipe has gone.
    [[nodiscard]] bool wants_more() const;
    // Whether all bytes were written, and no signal has come.
    [[nodiscard]] bool is_complete() const;
    // One sentence; empty: no error. A closed pipe is none.
    [[nodiscard]] std::string error() const;

  private:
    static constexpr std::array kSignals = {SIGINT, SIGTERM, SIGPIPE};

    std::string path_;
    controlplane::Descriptor file_;
    int error_ = 0;
    std::array<struct sigaction, kSignals.size()> saved_{};
};

}  // namespace posthaste::tools
