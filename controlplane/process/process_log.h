// SPDX-License-Identifier: BSD-3-Clause
// ProcessLog: the state behind the functions of log.h. Any thread may use it, with its mutex.
#pragma once

#include <unistd.h>

#include <mutex>

#include "controlplane/process/log.h"
#include "controlplane/process/log_writer.h"

namespace posthaste::controlplane {

struct ProcessLog {
    std::mutex mutex;  // held while text is given to the writer, so that lines stay in order
    LogLines lines{LogLevel::info, log_style_of_stderr()};
    LogWriter writer{STDERR_FILENO};
};

// A weak symbol, so that a program with several routers can give each its own.
[[nodiscard]] ProcessLog& process_log();

}  // namespace posthaste::controlplane
