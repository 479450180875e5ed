// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/disk_state.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>

#include "controlplane/process/file_locks.h"

namespace posthaste::controlplane {

namespace {

// Of a directory that is not there, or whose disk or server is gone.
constexpr std::array kMissing = {
    ENOENT, ENOTDIR, EIO, ENODEV, ENXIO, ESTALE, ENOTCONN, ETIMEDOUT, EHOSTDOWN};

// True: only threads are left that wait in the kernel, and their files stay open.
bool has_ended(const std::string& pid) {
    std::string line;
    std::getline(std::ifstream("/proc/" + pid + "/stat"), line);
    const auto name_end = line.rfind(") ");
    return name_end != std::string::npos && line.find_first_of("ZX", name_end) == name_end + 2;
}

// The device is not compared: on some file systems stat() names another one than /proc/locks.
bool is_held_by_ended_process(const std::string& path) {
    struct stat file {};

    if (::stat(path.c_str(), &file) != 0) {
        return false;
    }
    return std::ranges::any_of(read_file_locks(), [&](const FileLock& lock) {
        return lock.kind == "POSIX" && lock.inode == std::to_string(file.st_ino) &&
               has_ended(lock.pid);
    });
}

}  // namespace

DiskState disk_state(const std::string& path) {
    const std::filesystem::path parent = std::filesystem::path(path).parent_path();
    const std::string directory = parent.empty() ? "." : parent.string();
    const int of_directory = access(directory.c_str(), W_OK) == 0 ? 0 : errno;
    if (std::ranges::find(kMissing, of_directory) != kMissing.end()) {
        return DiskState::missing;
    }
    if (of_directory == EROFS || (access(path.c_str(), W_OK) != 0 && errno == EROFS)) {
        return DiskState::read_only;
    }
    return is_held_by_ended_process(path) ? DiskState::in_use : DiskState::usable;
}

std::optional<OpenError> disk_error(const std::string& path) {
    const std::string store = "store " + path + ": ";
    switch (disk_state(path)) {
        case DiskState::missing:
            return OpenError{
                store + "the directory '" + std::filesystem::path(path).parent_path().string() +
                    "' is missing or its disk does not work; mount the disk, or create "
                    "the directory",
                true};
        case DiskState::read_only:
            return OpenError{store +
                                 "the file system is read-only; mount it for writing (mount -o "
                                 "remount,rw)",
                             true};
        case DiskState::in_use:
            return OpenError{
                store + "the previous process is still waiting for the disk to respond", true};
        case DiskState::usable:
            break;
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
