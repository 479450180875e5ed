// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/disk.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cstdio>
#include <format>

#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/real_call.h"

namespace posthaste::sim {

namespace {

constexpr off_t kSectorBytes = 512;

using FileStatus = struct stat;

FileStatus status_of(int fd) {
    FileStatus status{};
    CHECK(fstat(fd, &status) == 0);
    return status;
}

}  // namespace

Disk::Unsynced& Disk::unsynced_of(int fd) {
    const FileStatus status = status_of(fd);
    const auto known = std::ranges::find(unsynced_, status.st_ino, &Unsynced::inode);
    if (known != unsynced_.end()) {
        return *known;
    }
    const int own = real_call(SYS_open, ("/proc/self/fd/" + std::to_string(fd)).c_str(), O_RDWR);
    CHECK(own >= 0);
    return unsynced_.emplace_back(Unsynced{status.st_ino, own, status.st_size, {}});
}

ssize_t Disk::write(int fd, ByteView data, off_t offset) {
    if (status_of(fd).st_nlink == 0) {  // a memfd
        return real_call<ssize_t>(SYS_pwrite64, fd, data.data(), data.size(), offset);
    }
    // The run folder, which has the lock, is in memory on a real host.
    if (is_full && std::ranges::count(locks_, fd, &decltype(locks_)::value_type::second) == 0) {
        return with_errno(-ENOSPC);
    }
    Unsynced& file = unsynced_of(fd);
    Bytes before(data.size());
    real_call(SYS_pread64, file.fd, before.data(), before.size(), offset);
    for (off_t at = 0, end = 0; at < std::ssize(data); at = end) {
        end = std::min(at + kSectorBytes - (offset + at) % kSectorBytes, std::ssize(data));
        file.sectors.push_back({offset + at, Bytes(before.begin() + at, before.begin() + end)});
    }
    const auto written = real_call<ssize_t>(SYS_pwrite64, fd, data.data(), data.size(), offset);
    touch(fd);
    return written;
}

void Disk::touch(int fd) {
    futimes(fd, std::array{wall_time_of(now()), wall_time_of(now())}.data());
}

int Disk::sync(int fd) {
    ++syncs_;
    for (const Time began = now(); now() < began + sync_time;) {  // a repair shortens the wait
        Thread::running->wait(std::min(began + sync_time, now() + 100 * kMillisecond));
    }
    --syncs_;
    const auto file = std::ranges::find(unsynced_, status_of(fd).st_ino, &Unsynced::inode);
    if (file != unsynced_.end()) {
        real_call(SYS_close, file->fd);
        unsynced_.erase(file);
    }
    return 0;
}

int Disk::lock(int fd) {
    const FileStatus status = status_of(fd);
    const std::string file =
        std::format("{:02x}:{:02x}:{}", major(status.st_dev), minor(status.st_dev), status.st_ino);
    return with_errno(locks_.emplace(file, fd).second ? 0 : -EWOULDBLOCK);
}

void Disk::close(int fd) {
    std::erase_if(locks_, [fd](const auto& each) { return each.second == fd; });
    real_call(SYS_close, fd);
}

std::string Disk::list_locks() const {
    std::string text;
    for (const auto& [file, fd] : locks_) {
        text += "1: FLOCK ADVISORY WRITE 1 " + file + " 0 EOF\n";
    }
    return text;
}

void Disk::cut_power() {
    for (Unsynced& file : std::exchange(unsynced_, {})) {
        const double lost = std::array{0.0, 0.1, 0.5, 1.0}[dice().below(4)];
        std::ranges::reverse(file.sectors);
        for (const auto& [offset, before] : file.sectors) {
            if (dice().chance(lost)) {
                real_call(SYS_pwrite64, file.fd, before.data(), before.size(), offset);
            }
        }
        if (dice().chance(lost)) {
            real_call(SYS_ftruncate, file.fd, file.size_before);
        }
        real_call(SYS_close, file.fd);
    }
    syncs_ = 0;
}

}  // namespace posthaste::sim
