// SPDX-License-Identifier: BSD-3-Clause
// What a program with many connections does before its loop.
#pragma once

#include <fcntl.h>
#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

namespace posthaste::link {

// Returns how many descriptors the process may have.
inline std::size_t prepare_process(std::size_t descriptors) {
    // A socket must not get the number of a standard file that the parent has closed.
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
        if (::fcntl(fd, F_GETFD) < 0) {
            ::open("/dev/null", O_RDWR);
        }
    }
    std::signal(SIGPIPE, SIG_IGN);
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = std::clamp<rlim_t>(descriptors, files.rlim_cur, files.rlim_max);
        ::setrlimit(RLIMIT_NOFILE, &files);
    }
    // Else each long message would take its buffers from the kernel, and give them back.
    ::mallopt(M_TRIM_THRESHOLD, 8 << 20);
    return files.rlim_cur;
}

}  // namespace posthaste::link
