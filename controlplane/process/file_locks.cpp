// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/file_locks.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <array>
#include <format>
#include <fstream>
#include <sstream>

namespace posthaste::controlplane {

std::vector<FileLock> read_file_locks() {
    std::vector<FileLock> found;
    std::ifstream locks("/proc/locks");
    // "1: FLOCK  ADVISORY  WRITE 4711 fd:01:123 0 EOF"
    for (std::string line; std::getline(locks, line);) {
        std::istringstream words(line);
        std::array<std::string, 6> word;
        for (std::string& next : word) {
            words >> next;
        }
        if (const auto colon = word[5].rfind(':'); colon != std::string::npos) {
            found.push_back({.kind = word[1],
                             .pid = word[4],
                             .device = word[5].substr(0, colon),
                             .inode = word[5].substr(colon + 1)});
        }
    }
    return found;
}

bool is_locked(const std::filesystem::path& file) {
    struct stat status {};

    if (::stat(file.c_str(), &status) != 0) {
        return false;
    }
    const std::string device =
        std::format("{:02x}:{:02x}", major(status.st_dev), minor(status.st_dev));
    return std::ranges::any_of(read_file_locks(), [&](const FileLock& lock) {
        return lock.device == device && lock.inode == std::to_string(status.st_ino);
    });
}

}  // namespace posthaste::controlplane
