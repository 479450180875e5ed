// SPDX-License-Identifier: BSD-3-Clause
// The C library's functions for files, in their simulated forms.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdio>
#include <sstream>
#include <string_view>

#include "tests/sim/simulator/calls/descriptors.h"
#include "tests/sim/simulator/kernel/real_call.h"
#include "tests/sim/simulator/network/host.h"

using namespace posthaste::sim;

namespace {

Disk& own_disk() {
    return Process::running().host().disk;
}

// The files of a run are named by /proc/self/cwd, so that no path differs between two runs.
bool describes_real_machine(std::string_view path) {
    return path.starts_with("/sys/") || path.starts_with("/etc/") ||
           (path.starts_with("/proc/") && !path.starts_with("/proc/self/cwd/") &&
            !path.starts_with("/proc/self/fd/"));
}

std::FILE* stream_of(const std::string& text) {
    const int fd = memfd_create("text", 0);
    real_call(SYS_pwrite64, fd, text.data(), text.size(), 0);
    return fdopen(fd, "r");
}

void say_log_lines(const std::string& text) {
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) {
        Process::running().say("log " + line);
    }
}

}  // namespace

extern "C" {

// Streams of C++ open their files by it.
std::FILE* fopen64(const char* path, const char* mode) {
    if (Thread::running == nullptr || !describes_real_machine(path)) {
        static const auto real = reinterpret_cast<decltype(&fopen64)>(dlsym(RTLD_NEXT, "fopen64"));
        return real(path, mode);
    }
    const std::uint64_t available = Process::running().host().available_kb;
    if (std::string_view(path) == "/proc/meminfo" && available != 0) {
        return stream_of("MemAvailable: " + std::to_string(available) + " kB\n");
    }
    errno = ENOENT;
    return std::string_view(path) == "/proc/locks" ? stream_of(own_disk().list_locks()) : nullptr;
}

// libstdc++ 14 calls this one instead. With large files, <cstdio> gives its name to fopen64().
std::FILE* open_stream(const char* path, const char* mode) asm("fopen");

std::FILE* open_stream(const char* path, const char* mode) {
    return fopen64(path, mode);
}

int open64(const char* path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    const int fd = real_call(SYS_open, path, flags, va_arg(arguments, int));
    va_end(arguments);
    if (fd >= 0 && Thread::running != nullptr && (flags & O_DIRECTORY) == 0) {
        Process::running().own(static_cast<std::uintptr_t>(fd),
                               [fd, &disk = own_disk()] { disk.close(fd); });
    }
    return fd;
}

// std::filesystem lists folders by it. With large files, <fcntl.h> gives the name to openat64().
int open_at(int folder, const char* path, int flags, int mode) asm("openat");

int open_at(int folder, const char* path, int flags, int mode) {
    const bool is_hidden = Thread::running != nullptr && describes_real_machine(path);
    return is_hidden ? with_errno(-ENOENT) : real_call(SYS_openat, folder, path, flags, mode);
}

int close(int fd) {
    if (is_simulated(fd)) {
        Process::running().close(fd);
    } else if (Thread::running != nullptr &&
               Process::running().disown(static_cast<std::uintptr_t>(fd))) {
        own_disk().close(fd);
    } else {
        return real_call(SYS_close, fd);
    }
    return 0;
}

ssize_t read(int fd, void* data, std::size_t bytes) {
    return is_simulated(fd) ? recv(fd, data, bytes, 0)
                            : real_call<ssize_t>(SYS_read, fd, data, bytes);
}

ssize_t pwrite64(int fd, const void* data, std::size_t bytes, off64_t offset) {
    return own_disk().write(fd, {static_cast<const std::uint8_t*>(data), bytes}, offset);
}

ssize_t write(int fd, const void* data, std::size_t bytes) {
    if (Thread::running == nullptr) {
        return real_call<ssize_t>(SYS_write, fd, data, bytes);
    }
    if (is_simulated(fd)) {
        return send(fd, data, bytes, 0);
    }
    if (fd <= STDERR_FILENO) {
        say_log_lines({static_cast<const char*>(data), bytes});
        return static_cast<ssize_t>(bytes);
    }
    const ssize_t written = pwrite64(fd, data, bytes, lseek(fd, 0, SEEK_CUR));
    return written < 0 || lseek(fd, written, SEEK_CUR) < 0 ? -1 : written;
}

int ftruncate64(int fd, off64_t bytes) noexcept {
    const int result = real_call(SYS_ftruncate, fd, bytes);
    Disk::touch(fd);
    return result;
}

int fsync(int fd) {
    return own_disk().sync(fd);
}

int fdatasync(int fd) {
    return own_disk().sync(fd);
}

int flock(int fd, int operation) noexcept {
    return Thread::running == nullptr ? real_call(SYS_flock, fd, operation) : own_disk().lock(fd);
}

int fchmod(int fd, mode_t mode) noexcept {
    return is_simulated(fd) ? 0 : real_call(SYS_fchmod, fd, mode);
}

}  // extern "C"
