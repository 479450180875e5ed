// SPDX-License-Identifier: BSD-3-Clause
// Disk: the disk of a host. Its files are real ones, but their time, their locks and what a power
// cut does to them are simulated. Changes of folders are durable at once.
#pragma once

#include <sys/types.h>

#include <map>
#include <string>
#include <vector>

#include "tests/sim/simulator/kernel/file.h"

namespace posthaste::sim {

class Disk {
  public:
    // Gives the file the virtual time as that of its last change.
    static void touch(int fd);

    // These take real descriptors, and return like the C library.
    ssize_t write(int fd, ByteView data, off_t offset);
    int sync(int fd);
    int lock(int fd);
    void close(int fd);

    // The text of /proc/locks.
    [[nodiscard]] std::string list_locks() const;
    // Each sector that was written after the last sync() may get an earlier content.
    void cut_power();

    [[nodiscard]] bool is_syncing() const noexcept { return syncs_ > 0; }

    Time sync_time = 500 * kMicrosecond;
    bool is_full = false;

  private:
    struct Sector {
        off_t offset;
        Bytes before;
    };

    struct Unsynced {
        ino_t inode;
        int fd;  // the disk's own
        off_t size_before;
        std::vector<Sector> sectors;
    };

    Unsynced& unsynced_of(int fd);

    std::vector<Unsynced> unsynced_;
    std::map<std::string, int> locks_;  // descriptors, by the device and inode of their files
    unsigned syncs_ = 0;
};

}  // namespace posthaste::sim
