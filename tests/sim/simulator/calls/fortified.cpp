// SPDX-License-Identifier: BSD-3-Clause
// With _FORTIFY_SOURCE, the compiler calls these variants of simulated functions. The C library's
// own would go straight to the real kernel.
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>

namespace {

std::size_t within_buffer(std::size_t count, std::size_t capacity) {
    if (count > capacity) {
        std::abort();
    }
    return count;
}

}  // namespace

extern "C" {

int __open64_2(const char* path, int flags) {
    return open64(path, flags, 0);
}

int __poll_chk(pollfd* watched, nfds_t count, int timeout_ms, std::size_t buffer_bytes) {
    return poll(watched, within_buffer(count, buffer_bytes / sizeof(pollfd)), timeout_ms);
}

ssize_t __read_chk(int fd, void* data, std::size_t bytes, std::size_t buffer_bytes) {
    return read(fd, data, within_buffer(bytes, buffer_bytes));
}

ssize_t __recv_chk(int fd, void* data, std::size_t bytes, std::size_t buffer_bytes, int flags) {
    return recv(fd, data, within_buffer(bytes, buffer_bytes), flags);
}

}  // extern "C"
